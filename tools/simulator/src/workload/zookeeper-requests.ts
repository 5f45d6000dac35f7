export { body as bodies, multiError, readStat } from '../wire/zookeeper.ts';

/** Create flags as clients send them. */
export const Flags = {
  Persistent: 0,
  Ephemeral: 1,
  EphemeralSequential: 3,
  Container: 4,
  Ttl: 5,
} as const;
