export { etcdAdapter } from './adapter.ts';
export { BoltReader } from './backup/bolt-reader.ts';
export {
  etcdContents,
  importCommands,
  isWrittenByEtcd,
} from './backup/etcd-import.ts';
/** @public */
export { type EtcdServerHandle, type EtcdServerOptions, startEtcdServer } from './listener.ts';
export { parseTokenOption } from './local/auth/token-option.ts';
export { AutoCompaction } from './local/auto-compaction.ts';
export { WatchHub } from './local/hub.ts';
export { LeaderMonitor } from './local/leader-monitor.ts';
export { listEtcdLocks } from './local/locks/inspector.ts';
export {
  DEFAULT_SETTINGS,
  EtcdServer,
  type EtcdServerSettings,
} from './local/server.ts';
export { workIndexOf, workKeysOf } from './local/work/keys.ts';
export { WorkRunner } from './local/work/work-runner.ts';
export {
  type EtcdData,
  moveCommands,
  readEtcdData,
} from './migration/etcd-data.ts';
export type { EtcdMember } from './migration/members.ts';
export { isWalFile } from './migration/wal.ts';
export { encodeAutoCompact, encodeMemberCompact, writeCompact } from './procedures/compact.ts';
export { writeLeaseGrant, writeLeaseRevoke } from './procedures/lease.ts';
export { sharePasswordHashes } from './procedures/move.ts';
export { ProcedureId } from './procedures/outcome.ts';
export { etcdExtension } from './procedures/procedures.ts';
export { routes } from './services/routes.ts';
export { refusal } from './session/call-checks.ts';
export { isLateGrpcJsResponse } from './session/grpc-js/late-response.ts';
export { isEtcdAuthEnabled } from './state/auth/keyspaces.ts';
export {
  ETCD,
  type EtcdValue,
  valueBytes,
} from './state/keyspace.ts';
export { sharedLeaseIn } from './state/locks/recognize.ts';
export { writeDelete, writePut, writeTxn } from './state/operation.ts';
export { autoCompactionPeriod, autoCompactionRevisions } from './state/options.ts';
export * as etcdApi from './wire/api.ts';
/** @public */
export type { EtcdPorts, RpcError, StreamCall } from './wire/call.ts';
export type { ClientConnection } from './wire/connection.ts';
export type { Route } from './wire/route.ts';
export { encodeMessage, type Rpc } from './wire/rpc.ts';
