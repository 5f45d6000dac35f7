import type { Adapter } from '@lockstep/replica';
import { startZookeeperServer } from './listener.ts';
import { nameSession, zookeeperKeyStore } from './local/key-store.ts';
import { zookeeperLocks } from './local/locks/inspector.ts';
import type { ZookeeperServerOptions } from './local/settings.ts';
import { zookeeperExtension } from './procedures/extension.ts';

export const zookeeperAdapter: Adapter<ZookeeperServerOptions> = {
  name: 'zookeeper',
  extension: zookeeperExtension,
  enforcesTenants: true,
  keys: [zookeeperKeyStore],
  nameLease: nameSession,
  open: startZookeeperServer,
  ...zookeeperLocks,
};
