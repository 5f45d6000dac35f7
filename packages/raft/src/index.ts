export { type ChangeKind, kindOfChange } from './configuration-change.ts';
export * from './contract.ts';
export { type DriverHost, RaftDriver } from './driver.ts';
export type { RaftOptions } from './options.ts';
export { createRaft } from './raft.ts';
export { MemoryLog } from './testing/memory-log.ts';
