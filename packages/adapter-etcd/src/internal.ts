// For Lockstep's own packages. These names can change in any release.
export { isWrittenByEtcd } from './backup/etcd-import.ts';
export { encodeAutoCompact } from './procedures/compact.ts';
export { sharedLeaseIn } from './state/locks/recognize.ts';
