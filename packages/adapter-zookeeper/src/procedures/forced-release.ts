import { ProcedureFamily } from '@lockstep/model';
import { forcedReleaseProcedure } from '@lockstep/state-machine';
import { findRecord, NodeMode, pathOfNodeKey } from '../state/tree.ts';
import { TreeChange } from '../state/tree-change.ts';

/** Deletes a holder's ephemeral node, which fires the next waiter's watch. Its session stays. */
export const forcedRelease = forcedReleaseProcedure(
  ProcedureFamily.ZooKeeper + 33,
  'zookeeper.forcedRelease',
  (tx, { key, token }) => {
    const path = pathOfNodeKey(key);
    const node = path === undefined ? undefined : findRecord(tx, key);
    if (path === undefined || node?.mode !== NodeMode.Ephemeral) return false;
    if (node.czxid !== token) return false;
    const change = new TreeChange(tx, { identities: () => [], lease: 0, sessionId: () => 0n });
    change.remove(path);
    change.commit();
    return true;
  },
);
