// Which files `npm test` runs. They need only Node.js, skip nothing, and take a few minutes together.
// A new unit test is among them unless it is listed here. Any other new file runs in `.ci/run`.
// This file is JavaScript because nx reads it too.
import { readdirSync } from 'node:fs';
import { join, posix } from 'node:path';

/** The unit tests that `npm test` leaves out. */
export const NOT_QUICK_UNIT = [
  // Some of their tests need Linux, a network interface or Lua 5.1.
  'packages/adapter-consul/test/services.test.ts',
  'packages/admin/test/guard.test.ts',
  'packages/client/test/failures.test.ts',
  'packages/fencing/test/file-fence-store.test.ts',
  'packages/listener/test/silence.test.ts',
  'packages/lua/test/golden.test.ts',
  'packages/storage/test/inline-writes.test.ts',
  'packages/transport/test/bad-peers.test.ts',
  // Only for long runs.
  'tools/mutants/test/engine-contract.test.ts',
  // Slow.
  'apps/lockstep/test/access/access.test.ts',
  'apps/lockstep/test/archive.test.ts',
  'apps/lockstep/test/changes.test.ts',
  'apps/lockstep/test/doctor.test.ts',
  'apps/lockstep/test/exit-codes.test.ts',
  'apps/lockstep/test/names.test.ts',
  'apps/lockstep/test/tenant-view.test.ts',
  'packages/adapter-consul/test/sharing.test.ts',
  'packages/adapter-etcd/test/backup.test.ts',
  'packages/adapter-etcd/test/fairness.test.ts',
  'packages/adapter-etcd/test/grpc-js.test.ts',
  'packages/adapter-etcd/test/large-range.test.ts',
  'packages/adapter-etcd/test/ordinary-clients.test.ts',
  'packages/adapter-etcd/test/range-model.test.ts',
  'packages/adapter-etcd/test/txn-budget.test.ts',
  'packages/adapter-redis/test/bounds.test.ts',
  'packages/adapter-redis/test/large-commands.test.ts',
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
  'packages/node/test/bootstrap.test.ts',
  'packages/node/test/comparisons.test.ts',
  'packages/node/test/recovery.test.ts',
  'packages/replica/test/snapshot-stream.test.ts',
  'packages/storage/test/level-scan.test.ts',
  'packages/storage/test/spare-segment.test.ts',
  'packages/tenants/test/usage.test.ts',
  'packages/transport/test/member-certificates.test.ts',
];

export const QUICK_SIMULATION = [
  'tools/simulator/test/drawn-seeds.test.ts',
  'tools/simulator/test/promises.test.ts',
];

export const QUICK_SYSTEM = [
  'test/system/four-protocols.test.ts',
  'test/system/restart.test.ts',
  'test/system/take-over.test.ts',
];

/** The command's tests that start processes, or change their own. Its others are unit tests. */
export const COMMAND = [
  'admin-client',
  'config-check',
  'crash/commands',
  'deadline',
  'mistakes',
  'output',
  'printed-commands',
  'restore-refusals',
  'tenant-change',
  'typed-settings',
].map((name) => `apps/lockstep/test/${name}.test.ts`);

/** @type {(file: string) => 'unit' | 'simulation' | 'system' | 'interop' | 'load'} */
export function projectOf(file) {
  if (file.startsWith('tools/simulator/test/')) return 'simulation';
  if (file.startsWith('test/interop/')) return 'interop';
  if (/^test\/(chaos|memory)\//.test(file)) return 'load';
  return file.startsWith('test/') || COMMAND.includes(file) ? 'system' : 'unit';
}

/** @type {(file: string) => boolean} */
export const isQuick = (file) =>
  projectOf(file) === 'unit'
    ? !NOT_QUICK_UNIT.includes(file)
    : QUICK_SIMULATION.includes(file) || QUICK_SYSTEM.includes(file);

/**
 * All test files in a folder of the repository, relative to the repository.
 * @type {(folder?: string) => string[]}
 */
export const testFiles = (folder = '') =>
  readdirSync(join(import.meta.dirname, '../..', folder), { withFileTypes: true })
    .filter(({ name }) => !/^(\..*|node_modules|dist)$/.test(name))
    .flatMap((entry) => {
      const path = posix.join(folder, entry.name);
      if (entry.isDirectory()) return testFiles(path);
      return path.endsWith('.test.ts') ? [path] : [];
    });
