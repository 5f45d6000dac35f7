import { ProcedureFamily } from '@lockstep/model';
import { forcedReleaseProcedure } from '@lockstep/state-machine';
import { callerChange } from '../state/admin-change.ts';
import { findRecord, NodeMode, pathOfNodeKey } from '../state/tree.ts';

/** Deletes a holder's ephemeral node, which fires the next waiter's watch. Its session stays. */
export const forcedRelease = forcedReleaseProcedure(
  ProcedureFamily.ZooKeeper + 33,
  'zookeeper.forcedRelease',
  (tx, { key, token }) => {
    const path = pathOfNodeKey(key);
    const node = path === undefined ? undefined : findRecord(tx, key);
    if (path === undefined || node?.mode !== NodeMode.Ephemeral) return false;
    if (node.czxid !== token) return false;
    const change = callerChange(tx);
    if (!change.mayDelete(path)) return false;
    change.remove(path);
    change.commit();
    return true;
  },
);
