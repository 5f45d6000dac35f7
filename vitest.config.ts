import { existsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { defineConfig, type TestUserConfig } from 'vitest/config';
import { failureReporter } from './scripts/nx/failures.js';
import { fromBuild } from './test/support/from-build.ts';
import { NOT_QUICK_UNIT, QUICK_SIMULATION, QUICK_SYSTEM } from './test/support/quick.ts';
import { SpreadingSequencer } from './test/support/sequencer.ts';
import { COLLECT_LESS, OPTIMIZE_LATER } from './test/support/v8-flags.ts';

// Worker threads take V8's flags from their process.
for (const flag of [...OPTIMIZE_LATER, ...COLLECT_LESS]) setFlagsFromString(flag);

const isOneProject = process.argv.filter((word) => word.startsWith('--project')).length === 1;
/** Long runs measure times, so their projects do not run side by side. */
const isPooled = !isOneProject && process.env.LOCKSTEP_LONG !== '1';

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
  pool: 'threads',
  maxWorkers: availableParallelism(),
  isolate: false,
  setupFiles: ['test/support/costly-invariants.ts'],
  // How long a busy machine may take to let a thing happen; a quiet one does not wait.
  expect: { poll: { timeout: 30_000, interval: 5 } },
};

/**
 * Tests that start servers, after all others. They wait much of the time, so projects that run
 * together share a pool of two files per core. Otherwise a project runs `alone` files at a time.
 */
const processes = (alone: number): TestUserConfig => ({
  pool: 'forks',
  // Otherwise every file's process optimizes the WebAssembly of `fetch` again.
  execArgv: ['--liftoff-only', ...OPTIMIZE_LATER],
  maxWorkers: isPooled ? Math.min(2 * availableParallelism(), 8) : alone,
  sequence: { groupOrder: isPooled ? 1 : alone },
  globalSetup: ['test/support/command-setup.ts'],
  // Far beyond what they take: a busy machine must not fail one.
  testTimeout: 360_000,
  hookTimeout: 360_000,
  expect: { poll: { timeout: 30_000 } },
  // By itself etcdctl gives up after two seconds without a connection and five without an answer.
  env: { ETCDCTL_API: '3', ETCDCTL_DIAL_TIMEOUT: '30s', ETCDCTL_COMMAND_TIMEOUT: '60s' },
});

const SIMULATION = ['tools/simulator/test/**/*.test.ts'];
const INTEROP = ['test/interop/**/*.test.ts'];
const LOAD = ['test/{chaos,memory}/**/*.test.ts'];
/** The command's tests that start processes, or change their own. Its others are unit tests. */
const COMMAND = [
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

for (const file of [...COMMAND, ...NOT_QUICK_UNIT, ...QUICK_SIMULATION, ...QUICK_SYSTEM]) {
  if (!existsSync(join(import.meta.dirname, file))) {
    throw new Error(`${file} does not exist; update vitest.config.ts or test/support/quick.ts`);
  }
}

/** The packages whose tests nx does not ask for; see scripts/nx/executors.js. */
const UNAFFECTED = (process.env.LOCKSTEP_TEST_EXCEPT?.match(/[^,]+/g) ?? []).map(
  (root) => `${root}/**`,
);
delete process.env.LOCKSTEP_TEST_EXCEPT;

/**
 * A project's files in this mode. `quick` is `npm test` and `rest` is its complement, so a project
 * lists only one of the two. Any other mode runs all files.
 */
function files(
  mode: string,
  include: readonly string[],
  except: readonly string[],
  listed: { quick?: readonly string[]; rest?: readonly string[] },
): TestUserConfig {
  const exclude = ['**/dist/**', '**/node_modules/**', '.*/**', ...UNAFFECTED, ...except];
  if (mode !== 'quick' && mode !== 'rest') return { include: [...include], exclude };
  const others = listed[mode === 'quick' ? 'rest' : 'quick'] ?? [];
  return { include: [...(listed[mode] ?? include)], exclude: [...exclude, ...others] };
}

const QUICK_NOTE =
  'Slow tests, and those that need other programs or the git history, run with `npm run test:all`.';

// The S3 client must never look for a cloud machine's credentials.
process.env.AWS_EC2_METADATA_DISABLED = 'true';

const report = process.env.LOCKSTEP_TEST_REPORT;
const failures = process.env.LOCKSTEP_TEST_FAILURES;

export default defineConfig(({ mode }) => ({
  test: {
    reporters: [
      'default',
      ...(report ? ['json'] : []),
      ...(mode === 'quick' ? [{ onTestRunEnd: () => console.log(QUICK_NOTE) }] : []),
      ...(failures ? [failureReporter(failures)] : []),
    ],
    ...(report && { outputFile: report }),
    sequence: { sequencer: SpreadingSequencer },
    projects: [
      // By themselves the unit tests need no build, and watch mode and coverage see the source.
      (isOneProject && process.env.CI !== 'true' ? onSource : onBuild)({
        name: 'unit',
        // Every file that no other project has.
        ...files(mode, ['**/*.test.ts'], ['test/**', ...SIMULATION, ...COMMAND], {
          rest: NOT_QUICK_UNIT,
        }),
        ...computing,
        // Far beyond what any of them takes alone; two busy cores must not fail one.
        testTimeout: 180_000,
        hookTimeout: 180_000,
      }),
      onBuild({
        name: 'simulation',
        ...files(mode, SIMULATION, [], { quick: QUICK_SIMULATION }),
        ...computing,
        // CI runs them at a low priority, so they may get a small part of a core.
        testTimeout: 3_600_000,
      }),
      onBuild({
        name: 'system',
        ...files(mode, ['test/**/*.test.ts', ...COMMAND], [...INTEROP, ...LOAD], {
          quick: QUICK_SYSTEM,
        }),
        ...processes(2),
      }),
      onBuild({ name: 'interop', ...files(mode, INTEROP, [], { quick: [] }), ...processes(1) }),
      onBuild({ name: 'load', ...files(mode, LOAD, [], { quick: [] }), ...processes(1) }),
    ],
  },
}));
