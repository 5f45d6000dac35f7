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
  'packages/backup/test/archiver.test.ts',
];

export const QUICK_SIMULATION: readonly string[] = [
  'tools/simulator/test/promises.test.ts',
  'tools/simulator/test/regressions.test.ts',
];

export const QUICK_SYSTEM: readonly string[] = [
  'test/system/four-protocols.test.ts',
  'test/system/restart.test.ts',
  'test/system/take-over.test.ts',
];
