import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';

// Tests import the packages' TypeScript directly: the condition picks `src` over `dist`.
// Node gets these too, so `import` is not listed: `require` would load packages' ES modules.
const resolve = { conditions: ['@lockstep/source', 'node', 'default'] };
const ssr = { resolve: { conditions: ['@lockstep/source', 'node', 'default'] } };

/** Tests that compute: every core is used, and each worker loads the packages once for all files. */
const computing = {
  pool: 'threads',
  maxWorkers: availableParallelism(),
  isolate: false,
  // How long a busy machine may take to let a thing happen; a quiet one does not wait.
  expect: { poll: { timeout: 30_000, interval: 5 } },
} as const;

/**
 * Tests that start servers: one file at a time, after all others, since many load the machine, and
 * those with foreign clients share one cluster.
 */
const processes = {
  pool: 'forks',
  maxWorkers: 1,
  // Far beyond what they take: a busy machine must not fail one.
  testTimeout: 360_000,
  hookTimeout: 360_000,
  // By itself etcdctl gives up after two seconds without a connection and five without an answer.
  env: { ETCDCTL_API: '3', ETCDCTL_DIAL_TIMEOUT: '30s', ETCDCTL_COMMAND_TIMEOUT: '60s' },
} as const;

const BUNDLE = 'test/support/bundle.ts';
const LOADING = ['test/chaos/**/*.test.ts', 'test/memory/**/*.test.ts'];

const report = process.env.LOCKSTEP_TEST_REPORT;

export default defineConfig({
  test: {
    reporters: report ? ['default', ['json', { outputFile: report }]] : ['default'],
    projects: [
      {
        resolve,
        ssr,
        test: {
          name: 'unit',
          include: [
            'packages/*/test/**/*.test.ts',
            'apps/console/test/**/*.test.ts',
            'tools/checker/test/**/*.test.ts',
            'tools/mutants/test/**/*.test.ts',
            'tools/tidy/test/**/*.test.ts',
          ],
          exclude: ['**/dist/**', '**/node_modules/**'],
          ...computing,
          // Far beyond what any of them takes alone; two busy cores must not fail one.
          testTimeout: 180_000,
          hookTimeout: 180_000,
        },
      },
      {
        resolve,
        ssr,
        test: {
          name: 'simulation',
          include: ['tools/simulator/test/**/*.test.ts'],
          exclude: ['**/dist/**', '**/node_modules/**'],
          ...computing,
          testTimeout: 600_000,
        },
      },
      {
        resolve,
        ssr,
        test: {
          name: 'system',
          globalSetup: [BUNDLE],
          include: ['test/**/*.test.ts', 'apps/lockstep/test/**/*.test.ts'],
          exclude: ['**/dist/**', '**/node_modules/**', 'test/interop/**', ...LOADING],
          ...processes,
          // They have clusters of their own and mostly wait for them: two files at a time.
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      {
        resolve,
        ssr,
        test: {
          name: 'interop',
          include: ['test/interop/**/*.test.ts'],
          exclude: ['**/dist/**', '**/node_modules/**'],
          globalSetup: [BUNDLE, 'test/support/interop-cluster.ts'],
          ...processes,
        },
      },
      {
        resolve,
        ssr,
        test: {
          name: 'load',
          globalSetup: [BUNDLE],
          include: LOADING,
          exclude: ['**/dist/**', '**/node_modules/**'],
          ...processes,
        },
      },
    ],
  },
});
