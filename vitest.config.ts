import { availableParallelism } from 'node:os';
import { defineConfig, type TestUserConfig } from 'vitest/config';
import { fromBuild } from './test/support/from-build.ts';
import { SpreadingSequencer } from './test/support/sequencer.ts';

const isOneProject = process.argv.filter((word) => word.startsWith('--project')).length === 1;
/** Long runs measure times, so their projects do not run side by side. */
const isPooled = !isOneProject && process.env.LOCKSTEP_LONG !== '1';

// Node gets these too, so `import` is not listed: `require` would load packages' ES modules.
const conditions = ['node', 'default'];
const exclude = ['**/dist/**', '**/node_modules/**'];

/** A project that imports the packages' TypeScript: the condition picks `src` over `dist`. */
function onSource(test: TestUserConfig) {
  const resolve = { conditions: ['@lockstep/source', ...conditions] };
  return { resolve, ssr: { resolve }, test: { exclude, ...test } };
}

/** A project that imports the build, which is faster. */
function onBuild(test: TestUserConfig) {
  const globalSetup = ['test/support/from-build.ts', ...(test.globalSetup ?? [])];
  const server = { deps: { external: [/\/dist\//] } };
  const resolve = { conditions };
  return {
    resolve,
    ssr: { resolve },
    plugins: [fromBuild],
    test: { exclude, ...test, server, globalSetup },
  };
}

/** Tests that compute: every core is used, and each worker loads the packages once for all files. */
const computing: TestUserConfig = {
  pool: 'threads',
  maxWorkers: availableParallelism(),
  isolate: false,
  // How long a busy machine may take to let a thing happen; a quiet one does not wait.
  expect: { poll: { timeout: 30_000, interval: 5 } },
};

/**
 * Tests that start servers, after all others. They wait much of the time, so projects that run
 * together share a pool of two files per core. Otherwise a project runs `alone` files at a time.
 */
const processes = (alone: number): TestUserConfig => ({
  pool: 'forks',
  maxWorkers: isPooled ? Math.min(2 * availableParallelism(), 8) : alone,
  sequence: { groupOrder: isPooled ? 1 : alone },
  globalSetup: ['test/support/bundle.ts'],
  // Far beyond what they take: a busy machine must not fail one.
  testTimeout: 360_000,
  hookTimeout: 360_000,
  expect: { poll: { timeout: 30_000 } },
  // By itself etcdctl gives up after two seconds without a connection and five without an answer.
  env: { ETCDCTL_API: '3', ETCDCTL_DIAL_TIMEOUT: '30s', ETCDCTL_COMMAND_TIMEOUT: '60s' },
});

const LOADING = ['test/chaos/**/*.test.ts', 'test/memory/**/*.test.ts'];

// The S3 client must never look for a cloud machine's credentials.
process.env.AWS_EC2_METADATA_DISABLED = 'true';

const report = process.env.LOCKSTEP_TEST_REPORT;

export default defineConfig({
  test: {
    reporters: report ? ['default', ['json', { outputFile: report }]] : ['default'],
    sequence: { sequencer: SpreadingSequencer },
    projects: [
      // By themselves the unit tests need no build, and watch mode and coverage see the source.
      (isOneProject ? onSource : onBuild)({
        name: 'unit',
        include: [
          'packages/*/test/**/*.test.ts',
          'apps/console/test/**/*.test.ts',
          'tools/checker/test/**/*.test.ts',
          'tools/mutants/test/**/*.test.ts',
          'tools/tidy/test/**/*.test.ts',
        ],
        ...computing,
        // Far beyond what any of them takes alone; two busy cores must not fail one.
        testTimeout: 180_000,
        hookTimeout: 180_000,
      }),
      onBuild({
        name: 'simulation',
        include: ['tools/simulator/test/**/*.test.ts'],
        ...computing,
        testTimeout: 600_000,
      }),
      onBuild({
        name: 'system',
        include: ['test/**/*.test.ts', 'apps/lockstep/test/**/*.test.ts'],
        exclude: [...exclude, 'test/interop/**', ...LOADING],
        ...processes(2),
      }),
      onBuild({ name: 'interop', include: ['test/interop/**/*.test.ts'], ...processes(1) }),
      onBuild({ name: 'load', include: LOADING, ...processes(1) }),
    ],
  },
});
