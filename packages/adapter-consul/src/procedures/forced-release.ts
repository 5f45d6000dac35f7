import { forcedReleaseProcedure, isTenantPrincipal } from '@lockstep/state-machine';
import { breakHold } from '../state/locks/end-hold.ts';
import { holdOf } from '../state/locks/recognize.ts';
import { ProcedureId } from './ids.ts';

export const forcedRelease = forcedReleaseProcedure(
  ProcedureId.ForcedRelease,
  'consul.forced-release',
  (tx, { key, token }) => {
    const hold = holdOf(tx, key);
    if (hold?.token !== token) return false;
    // No Consul client can end a lock-delay.
    if (hold.value.session === '' && isTenantPrincipal(tx.principal)) return false;
    breakHold(tx, key);
    return true;
  },
);
