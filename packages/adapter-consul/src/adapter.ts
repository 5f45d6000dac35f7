import { type Adapter, inspectedLocks } from '@lockstep/replica';
import { type ConsulOptions, openConsul } from './listener.ts';
import { consulKeyStore, nameSession } from './local/key-store.ts';
import { inspectConsulLocks } from './local/locks/inspector.ts';
import { consulServiceStore } from './local/service-store.ts';
import { consulExtension } from './procedures/extension.ts';

export const consulAdapter: Adapter<ConsulOptions> = {
  name: 'consul',
  extension: consulExtension,
  enforcesTenants: true,
  keys: [consulKeyStore, consulServiceStore],
  nameLease: nameSession,
  open: openConsul,
  ...inspectedLocks('consul', inspectConsulLocks),
};
