import type { Adapter } from '@lockstep/replica';
import { startZookeeperDoor } from './listener.ts';
import { nameSession, zookeeperKeyStore } from './local/key-store.ts';
import { zookeeperLocks } from './local/locks/inspector.ts';
import type { ZooKeeperDoorOptions } from './local/settings.ts';
import { zookeeperExtension } from './procedures/extension.ts';

export const zookeeperAdapter: Adapter<ZooKeeperDoorOptions> = {
  name: 'zookeeper',
  extension: zookeeperExtension,
  keys: [zookeeperKeyStore],
  nameLease: nameSession,
  open: startZookeeperDoor,
  ...zookeeperLocks,
};
