import type { Adapter } from '@lockstep/replica';
import type { EtcdDoorOptions } from './listener.ts';
import { startEtcdDoor } from './listener.ts';
import { etcdKeyStore, nameEtcdLease } from './local/key-store.ts';
import { etcdLocks } from './local/locks/inspector.ts';
import { etcdExtension } from './procedures/procedures.ts';

export const etcdAdapter: Adapter<EtcdDoorOptions> = {
  name: 'etcd',
  extension: etcdExtension,
  keys: [etcdKeyStore],
  nameLease: nameEtcdLease,
  open: startEtcdDoor,
  ...etcdLocks,
};
