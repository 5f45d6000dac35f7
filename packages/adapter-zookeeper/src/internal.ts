// For Lockstep's own packages. These names can change in any release.

export type { SaslExchange, SaslStep } from './local/sasl.ts';
export { DEFAULT_WORDS } from './local/settings.ts';
export { childrenIndex } from './state/tree.ts';
