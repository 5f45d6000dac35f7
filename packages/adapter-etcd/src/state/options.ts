import type { ClusterOption } from '@lockstep/state-machine';

/** How much history is kept without anybody asking for compaction. */
export const autoCompactionRevisions: ClusterOption<number> = {
  name: 'etcd-auto-compaction-revisions',
  default: 1_000_000,
  doc: 'newest revisions that changed an etcd key whose history is kept; 0 keeps all',
  min: 0,
  max: 1_000_000_000,
};

/** The same by age. */
export const autoCompactionPeriod: ClusterOption<number> = {
  name: 'etcd-auto-compaction-period',
  default: 0,
  doc: 'milliseconds for which the history of etcd keys is kept at least; 0: age does not count',
  min: 0,
  max: 1000 * 86_400_000,
  since: 2,
};

/** What `etcdctl downgrade enable` was last told. */
export const downgradeTarget: ClusterOption<string> = {
  name: 'etcd-downgrade-target',
  default: '',
  doc: 'release that `etcdctl downgrade enable` has announced; nothing hangs on it',
  alphabet: '0123456789.',
  since: 2,
};
