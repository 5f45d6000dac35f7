import { SINCE } from '@lockstep/model';
import type { ClusterOption } from '@lockstep/state-machine';

export const autoCompactionRevisions: ClusterOption<number> = {
  name: 'etcd-auto-compaction-revisions',
  default: 1_000_000,
  doc: 'number of recent etcd revisions to keep; 0 keeps all; unless set, fewer if space is short',
  min: 0,
  max: 1_000_000_000,
};

export const autoCompactionPeriod: ClusterOption<number> = {
  name: 'etcd-auto-compaction-period',
  default: 0,
  doc: 'minimum time in ms for which the history of etcd keys is kept; 0 turns this off',
  min: 0,
  max: 1000 * 86_400_000,
  since: SINCE.etcdOptions,
};

export const downgradeTarget: ClusterOption<string> = {
  name: 'etcd-downgrade-target',
  default: '',
  doc: 'version set by `etcdctl downgrade enable`; it is reported and has no other effect',
  alphabet: '0123456789.',
  since: SINCE.etcdOptions,
};
