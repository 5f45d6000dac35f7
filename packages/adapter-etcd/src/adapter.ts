import type { Adapter } from '@lockstep/replica';
import type { EtcdDoorOptions } from './listener.ts';
import { startEtcdDoor } from './listener.ts';
import { etcdExtension } from './procedures/procedures.ts';
import { etcdLocks } from './state/locks.ts';

export const etcdAdapter: Adapter<EtcdDoorOptions> = {
  name: 'etcd',
  extension: etcdExtension,
  open: startEtcdDoor,
  listLocks: etcdLocks,
};
