import { LeaseKind } from '@lockstep/model';
import type { Extension } from '@lockstep/state-machine';
import { zookeeperPlace } from '../state/locks/bridge.ts';
import { enforceQuota } from '../state/quotas.ts';
import { ZOOKEEPER_KEYSPACE } from '../state/tree.ts';
import { ZOOKEEPER_PROCEDURES } from './procedures.ts';
import { endSession } from './sessions.ts';

export const zookeeperExtension: Extension = {
  name: 'zookeeper',
  keyspaces: [ZOOKEEPER_KEYSPACE],
  procedures: ZOOKEEPER_PROCEDURES,
  options: [enforceQuota],
  places: [zookeeperPlace],
  leaseKinds: [{ kind: LeaseKind.ZooKeeper, graceAfterElection: true, endsWithIncarnation: false }],
  leaseEnded: new Map([[LeaseKind.ZooKeeper, endSession]]),
};
