// Which files `npm test` runs. They need only Node.js, skip nothing, and take a few minutes together.
// A new unit test is among them unless it is listed here. Any other new file runs in `test:all`.

/** The unit tests that `npm test` leaves out. */
export const NOT_QUICK_UNIT: readonly string[] = [
  // Some of their tests need Linux, a network interface or Lua 5.1.
  'packages/adapter-consul/test/services.test.ts',
  'packages/admin/test/guard.test.ts',
  'packages/client/test/failures.test.ts',
  'packages/fencing/test/file-fence-store.test.ts',
  'packages/listener/test/silence.test.ts',
  'packages/lua/test/golden.test.ts',
  'packages/storage/test/inline-writes.test.ts',
  'packages/transport/test/bad-peers.test.ts',
  // Slow.
  'apps/lockstep/test/archive.test.ts',
  'apps/lockstep/test/doctor.test.ts',
  'packages/adapter-consul/test/sharing.test.ts',
  'packages/adapter-etcd/test/backup.test.ts',
  'packages/adapter-etcd/test/fairness.test.ts',
  'packages/adapter-etcd/test/grpc-js.test.ts',
  'packages/adapter-etcd/test/large-range.test.ts',
  'packages/adapter-etcd/test/ordinary-clients.test.ts',
  'packages/adapter-etcd/test/txn-budget.test.ts',
  'packages/adapter-redis/test/bounds.test.ts',
  'packages/adapter-redis/test/lock-script.test.ts',
  'packages/adapter-redis/test/memory-limit.test.ts',
  'packages/adapter-redis/test/step-credit.test.ts',
  'packages/adapter-zookeeper/test/fairness.test.ts',
  'packages/adapter-zookeeper/test/restore.test.ts',
  'packages/adapter-zookeeper/test/slow-reader.test.ts',
  'packages/admin/test/clients.test.ts',
  'packages/admin/test/cluster-monitor.test.ts',
  'packages/backup/test/archiver.test.ts',
  'packages/backup/test/checks.test.ts',
  'packages/client/test/sharing.test.ts',
  'packages/backup/test/archiver-memory.test.ts',
  'packages/replica/test/snapshot-stream.test.ts',
  'packages/storage/test/level-scan.test.ts',
  'packages/storage/test/spare-segment.test.ts',
  'packages/tenants/test/usage.test.ts',
  'packages/transport/test/member-certificates.test.ts',
];

export const QUICK_SIMULATION: readonly string[] = [
  'tools/simulator/test/drawn-seeds.test.ts',
  'tools/simulator/test/promises.test.ts',
];

export const QUICK_SYSTEM: readonly string[] = [
  'test/system/four-protocols.test.ts',
  'test/system/restart.test.ts',
  'test/system/take-over.test.ts',
];
