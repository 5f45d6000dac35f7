export { consulAdapter } from './adapter.ts';
export { type ConsulOptions, type OpenConsul, openConsul } from './listener.ts';
export { OrphanedSessions } from './local/orphaned-sessions.ts';
export { sharedSessionsOf } from './local/shared-sessions.ts';
export { consulExtension } from './procedures/extension.ts';
/** @public */
export { ConsulApi, type ConsulApiOptions } from './session/api.ts';
export {
  ENTRIES as CONSUL_ENTRIES,
  type Entry as ConsulEntry,
  KEY_HOLDS as CONSUL_KEY_HOLDS,
  NAMED_HOLDS as CONSUL_NAMED_HOLDS,
  SESSION_LEASE as CONSUL_SESSION_LEASE,
  SESSIONS as CONSUL_SESSIONS,
} from './state/keyspaces.ts';
export type { Call as ConsulCall, Reply as ConsulReply } from './wire/call.ts';
