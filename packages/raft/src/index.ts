export { type ChangeKind, kindOfChange } from './configuration-change.ts';
export * from './contract.ts';
export { createRaft } from './raft.ts';
export { MemoryLog } from './testing/memory-log.ts';
