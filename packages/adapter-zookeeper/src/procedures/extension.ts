import { type ByteString, LeaseKind } from '@lockstep/model';
import type { Extension, Transaction } from '@lockstep/state-machine';
import { tenantsExtension } from '@lockstep/tenants';
import { adminChange, createWithParents } from '../state/admin-change.ts';
import { zookeeperPlace } from '../state/locks/bridge.ts';
import { enforceQuota } from '../state/quotas.ts';
import { settingReader } from '../state/setting-reader.ts';
import { ZOOKEEPER_NAMES } from '../state/tenant-names.ts';
import { NodeMode, ZOOKEEPER_KEYSPACE } from '../state/tree.ts';
import { ErrorCode } from '../wire/errors.ts';
import { ZOOKEEPER_PROCEDURES } from './procedures.ts';
import { endSession } from './sessions.ts';

/** Clients name the node as their chroot, which must exist. Nothing happens if it does. */
function prefixAdded(tx: Transaction, space: string, prefix: ByteString): void {
  if (space !== ZOOKEEPER_NAMES.name) return;
  const change = adminChange(tx);
  const modes = { node: NodeMode.Persistent, parents: NodeMode.Persistent };
  if (createWithParents(change, prefix.slice(0, -1), null, modes) === ErrorCode.Ok) change.commit();
}

export const zookeeperExtension: Extension = {
  name: 'zookeeper',
  uses: [tenantsExtension],
  keyspaces: [ZOOKEEPER_KEYSPACE],
  procedures: ZOOKEEPER_PROCEDURES,
  prefixAdded,
  options: [enforceQuota],
  places: [zookeeperPlace],
  settings: new Map([[ZOOKEEPER_KEYSPACE, settingReader]]),
  leaseKinds: [{ kind: LeaseKind.ZooKeeper, graceAfterElection: true, endsWithIncarnation: false }],
  leaseEnded: new Map([[LeaseKind.ZooKeeper, endSession]]),
};
