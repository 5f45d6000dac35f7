import { forcedReleaseProcedure } from '@lockstep/state-machine';
import { ETCD } from '../state/keyspace.ts';
import { ProcedureId } from './outcome.ts';

/** Deletes a holder's key, as its own unlock would. Its lease stays. */
export const forcedRelease = forcedReleaseProcedure(
  ProcedureId.ForcedRelease,
  'etcd.forced-release',
  (tx, { key, token }) => tx.get(ETCD, key)?.token === token && tx.delete(ETCD, key) !== undefined,
);
