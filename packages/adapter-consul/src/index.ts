export { consulAdapter } from './adapter.ts';
export { type ConsulOptions, type OpenConsul, openConsul } from './listener.ts';
export { consulExtension } from './procedures/extension.ts';
export { ConsulApi, type ConsulApiOptions } from './session/api.ts';
export {
  ENTRIES as CONSUL_ENTRIES,
  type Entry as ConsulEntry,
  NAMED_HOLDS as CONSUL_NAMED_HOLDS,
  SESSIONS as CONSUL_SESSIONS,
} from './state/keyspaces.ts';
export type { Call as ConsulCall, Reply as ConsulReply } from './wire/call.ts';
