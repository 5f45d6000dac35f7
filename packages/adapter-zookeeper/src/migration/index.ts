// Migration from ZooKeeper: `import` copies a running one, and `restore` reads its files.

export type { Finding } from './import/findings.ts';
export { type CopyPhase, type CopyReport, copyTree } from './import/live-copy.ts';
export { SourceConnection, SourceError } from './import/source-connection.ts';
export {
  BATCH_BYTES_MAX as IMPORT_BATCH_BYTES_MAX,
  ImportRefusal,
  type ImportTarget,
  ReplicaImportTarget,
} from './import/target.ts';
export { readNodeTypes } from './restore/node-types.ts';
export { readZooKeeperData, type ZooKeeperData } from './restore/zookeeper-data.ts';
