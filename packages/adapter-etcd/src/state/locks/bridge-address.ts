import type { PlaceAddress } from '@lockstep/state-machine';

/** Operators name the prefix of the keys. Clients add a slash to a lock's name to get it. */
export const etcdAddress: PlaceAddress = {
  defaultLocation: (name) => name,
  normalize: (typed, isPattern) => (isPattern ? typed : typed.replace(/\/$/, '')),
  usage: (location) => ({ what: 'lock name', key: location }),
};
