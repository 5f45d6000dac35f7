import type { Adapter } from '@lockstep/replica';
import type { EtcdServerOptions } from './listener.ts';
import { startEtcdServer } from './listener.ts';
import { etcdKeyStore, nameEtcdLease } from './local/key-store.ts';
import { etcdLocks } from './local/locks/inspector.ts';
import { etcdExtension } from './procedures/procedures.ts';

export const etcdAdapter: Adapter<EtcdServerOptions> = {
  name: 'etcd',
  extension: etcdExtension,
  keys: [etcdKeyStore],
  nameLease: nameEtcdLease,
  enforcesTenants: true,
  open: startEtcdServer,
  ...etcdLocks,
};
