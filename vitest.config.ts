import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { defineConfig, type TestUserConfig } from 'vitest/config';
import { failureReporter } from './scripts/nx/failures.js';
import { fromBuild } from './test/support/from-build.ts';
import { SpreadingSequencer } from './test/support/sequencer.ts';
import { filesOf, TAGS } from './test/support/tags.js';
import { WORKER_FLAGS } from './test/support/v8-flags.ts';

const isOneProject = process.argv.filter((word) => word.startsWith('--project')).length === 1;
/** The search puts clients with time limits under heavy load, so its files run in turn. */
const isPooled =
  !isOneProject && process.env.LOCKSTEP_LONG !== '1' && !process.argv.includes('--mode=alone');

// Node gets these too, so `import` is not listed: `require` would load packages' ES modules.
const conditions = ['node', 'default'];

/** A project that imports the packages' TypeScript: the condition picks `src` over `dist`. */
function onSource(test: TestUserConfig) {
  const resolve = { conditions: ['@lockstep/source', ...conditions] };
  return { resolve, ssr: { resolve }, test };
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
    test: { ...test, server, globalSetup },
  };
}

/** Tests that compute: every core is used, and each worker loads the packages once for all files. */
const computing: TestUserConfig = {
  // Not threads: while one starts a program, the child holds every thread's sockets for a moment.
  // A port that another thread has just closed would then be in use.
  pool: 'forks',
  execArgv: [...WORKER_FLAGS],
  maxWorkers: availableParallelism(),
  isolate: false,
  setupFiles: ['processor-time', 'costly-invariants', 'property-seed'].map(
    (name) => `test/support/${name}.ts`,
  ),
  // How long a busy machine may take to let a thing happen; a quiet one does not wait.
  expect: { poll: { timeout: 30_000, interval: 5 } },
};

/**
 * Tests that start servers, after all others. They wait much of the time, so projects that run
 * together share a pool of three files per core. Otherwise a project runs `alone` files at a time.
 */
const processes = (alone: number): TestUserConfig => ({
  pool: 'forks',
  // Otherwise every file's process optimizes the WebAssembly of `fetch` again.
  execArgv: ['--liftoff-only'],
  maxWorkers: isPooled ? Math.min(3 * availableParallelism(), 8) : alone,
  sequence: { groupOrder: isPooled ? 1 : alone },
  globalSetup: ['test/support/command-setup.ts'],
  setupFiles: ['test/support/processor-time.ts', 'test/support/compile-cache.ts'],
  // Far beyond what they take: a busy machine must not fail one.
  testTimeout: 900_000,
  hookTimeout: 900_000,
  expect: { poll: { timeout: 120_000 } },
  env: {
    // By itself etcdctl gives up after two seconds without a connection and five without an answer.
    ...{ ETCDCTL_API: '3', ETCDCTL_DIAL_TIMEOUT: '30s', ETCDCTL_COMMAND_TIMEOUT: '60s' },
    NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/test-code'),
  },
});

/** A project's name, and its files in this mode. */
const named = (name: string, mode: string): TestUserConfig => ({
  name,
  include: filesOf(mode).flatMap(({ file, project }) => (project === name ? file : [])),
  tags: Object.entries(TAGS).map(([name, description]) => ({ name, description })),
});

const QUICK_NOTE =
  'Slow tests, and those that need other programs or the git history, run with `npm run test:all`.';

// The S3 client must never look for a cloud machine's credentials.
process.env.AWS_EC2_METADATA_DISABLED = 'true';

// Many images set this. Each start of Python would then compile its libraries again.
delete process.env.PYTHONDONTWRITEBYTECODE;

const report = process.env.LOCKSTEP_TEST_REPORT;

export default defineConfig(({ mode }) => ({
  test: {
    reporters: [
      'default',
      ...(report ? ['json'] : []),
      ...(mode === 'quick' ? [{ onTestRunEnd: () => console.log(QUICK_NOTE) }] : []),
      failureReporter(process.env.LOCKSTEP_TEST_FAILURES),
    ],
    ...(report && { outputFile: report }),
    sequence: { sequencer: SpreadingSequencer },
    projects: [
      // By themselves the unit tests need no build, and watch mode and coverage see the source.
      (isOneProject && process.env.CI !== 'true' ? onSource : onBuild)({
        ...named('unit', mode),
        ...computing,
        // Far beyond what any of them takes alone; two busy cores must not fail one.
        testTimeout: 180_000,
        hookTimeout: 180_000,
      }),
      onBuild({
        ...named('simulation', mode),
        ...computing,
        // CI runs them at a low priority, so they may get a small part of a core.
        testTimeout: 3_600_000,
      }),
      onBuild({ ...named('system', mode), ...processes(2) }),
      onBuild({ ...named('interop', mode), ...processes(1) }),
      onBuild({ ...named('load', mode), ...processes(1) }),
    ],
  },
}));
