// Each test is bundled with and without its revert. Starting Vitest costs more than most of these
// tests, so one run takes all bundles.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { bundle, bundleDirectory, ROOT } from '../bundle.ts';
import type { DirectedTest, Revert } from './revert.ts';

const VITEST = join(ROOT, 'node_modules/vitest/vitest.mjs');
const TIMEOUT_MS = 1_800_000;

interface FileReport {
  readonly name: string;
  readonly message: string;
  readonly assertionResults: readonly {
    readonly fullName: string;
    readonly status: string;
    readonly failureMessages: readonly string[];
  }[];
}

/** A test's errors, with the revert if one is given. Throws if the test did not run. */
type ErrorsOf = (test: DirectedTest, revert: Revert | undefined) => string[];

/** The tests of one file share their bundle without a revert. */
const bundleNameOf = (test: DirectedTest, revert: Revert | undefined): string =>
  revert?.name ?? test.file.replace(/\W/g, '-');

export async function runTests(reverts: readonly Revert[]): Promise<ErrorsOf> {
  const reports = await reportsOf(reverts);
  return (test, revert) => {
    const report = reports.find(({ name }) => basename(name, '.js') === bundleNameOf(test, revert));
    const results = (report?.assertionResults ?? []).filter(
      ({ fullName, status }) => fullName.includes(test.name) && /passed|failed/.test(status),
    );
    if (results.length === 0) {
      throw new Error(`no test "${test.name}" ran in ${test.file}. ${report?.message ?? ''}`);
    }
    return results.flatMap(({ failureMessages }) => failureMessages);
  };
}

async function reportsOf(reverts: readonly Revert[]): Promise<FileReport[]> {
  const directory = bundleDirectory();
  const patterns: string[] = [];
  try {
    for (const revert of reverts) {
      if (revert.test === undefined) continue;
      for (const one of [revert, undefined]) patterns.push(await add(directory, revert.test, one));
    }
    return patterns.length === 0 ? [] : runVitest(directory, patterns.join('|'));
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Writes a suite named after its bundle, and returns the pattern that selects the test in it. */
async function add(directory: string, test: DirectedTest, revert?: Revert): Promise<string> {
  const name = bundleNameOf(test, revert);
  const path = join(directory, name);
  if (!existsSync(`${path}.mjs`)) {
    await bundle(`${path}.mjs`, revert, pathToFileURL(join(ROOT, test.file)));
    // Vite transforms a test file, which is slow, but it leaves an imported .mjs file to Node.js.
    writeFileSync(`${path}.js`, `describe('${name}', () => import('./${name}.mjs'));`);
  }
  return `${name} .*${test.name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')}`;
}

function runVitest(directory: string, testNamePattern: string): FileReport[] {
  const outputFile = join(directory, 'report.json');
  const test = {
    include: ['*.js'],
    testNamePattern,
    testTimeout: TIMEOUT_MS,
    expect: { poll: { timeout: 30_000 } },
    chaiConfig: { truncateThreshold: 0 },
    pool: 'threads',
    globals: true,
    isolate: false,
    maxWorkers: 1,
    cache: false,
    reporters: ['json'],
    outputFile,
  };
  const config = `const test = ${JSON.stringify(test)};
    export default { test: { ...test, server: { deps: { external: [/[.]mjs$/] } } } };`;
  writeFileSync(join(directory, 'vitest.config.mjs'), config);
  const { error, stderr } = spawnSync(process.execPath, [VITEST, 'run', '--configLoader=native'], {
    cwd: directory,
    timeout: TIMEOUT_MS,
  });
  if (!existsSync(outputFile)) throw new Error(`Vitest wrote no report: ${error ?? stderr}`);
  return JSON.parse(readFileSync(outputFile, 'utf8')).testResults as FileReport[];
}
