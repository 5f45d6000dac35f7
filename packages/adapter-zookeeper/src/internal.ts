// For Lockstep's own packages. These names can change in any release.

export type { SaslExchange, SaslStep } from './local/sasl.ts';
export { childrenIndex } from './state/tree.ts';
