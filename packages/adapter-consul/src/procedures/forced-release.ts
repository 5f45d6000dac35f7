import { forcedReleaseProcedure } from '@lockstep/state-machine';
import { breakHold } from '../state/entry-writes.ts';
import { holdOf } from '../state/locks/recognize.ts';
import { ProcedureId } from './ids.ts';

export const forcedRelease = forcedReleaseProcedure(
  ProcedureId.ForcedRelease,
  'consul.forced-release',
  (tx, { key, token }) => {
    if (holdOf(tx, key)?.token !== token) return false;
    breakHold(tx, key);
    return true;
  },
);
