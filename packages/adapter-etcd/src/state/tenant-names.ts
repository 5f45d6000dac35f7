import type { NamedRecords, NameSpace } from '@lockstep/state-machine';

export const ETCD_NAMES: NameSpace = {
  name: 'etcd',
  defaultPrefixes: (tenant) => [`${tenant}/`, `/${tenant}/`],
};

/** A lock's contenders have keys below its name. */
export const ETCD_RECORDS: NamedRecords = { space: ETCD_NAMES, nameAt: (lock) => `${lock}/` };
