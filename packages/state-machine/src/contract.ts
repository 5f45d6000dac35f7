/**
 * The contract between the state machine and the adapters. The state machine knows no protocol: an
 * adapter contributes an `Extension` of keyspaces, procedures and hooks, and reads a `StateView`.
 */
export * from './contract/coordination.ts';
export * from './contract/driving.ts';
export * from './contract/event.ts';
export * from './contract/extension.ts';
export * from './contract/place.ts';
export * from './contract/reading.ts';
export * from './contract/record.ts';
export * from './contract/tenancy.ts';
export * from './contract/writing.ts';
