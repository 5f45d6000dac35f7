export type { AdministrativeAct, Audit } from './audit.ts';
export { Instruments } from './instruments.ts';
export * from './listener.ts';
export type { MemberAction, MemberRow, MemberTable } from './members.ts';
export * from './metrics.ts';
export type { OptionRow, OptionTable } from './options.ts';
export { serveStartupProbes } from './probes.ts';
export { type ApiCall, ApiError, type ApiRoute } from './route.ts';
export * from './status.ts';
