// For Lockstep's own packages. These names can change in any release.
export { isWrittenByEtcd } from './backup/etcd-import.ts';
export {
  type EtcdData,
  moveCommands,
  readEtcdData,
} from './migration/etcd-data.ts';
export type { EtcdMember } from './migration/members.ts';
export { isWalFile } from './migration/wal.ts';
export { encodeAutoCompact } from './procedures/compact.ts';
export { sharePasswordHashes } from './procedures/move.ts';
export { sharedLeaseIn } from './state/locks/recognize.ts';
