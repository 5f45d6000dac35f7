import { relative } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import type { TestError } from 'vitest';
import { startVitest } from 'vitest/node';
import { fromBuild } from '../../support/from-build.ts';
import type { Failure } from './verdict.ts';

/** The message shortens long values, so the lines that differ follow it. */
const textOf = ({ message, diff = '' }: TestError): string =>
  [
    message,
    ...(stripVTControlCharacters(diff).match(/^[+-] (?!Expected|Received).*/gm) ?? []),
  ].join('\n  ');

/** Runs test files under `root`. Its own configuration would rebuild through the links. */
export async function runFiles(root: string, files: readonly string[]): Promise<Failure[]> {
  const resolve = { conditions: ['node', 'default'] };
  const common = {
    server: { deps: { external: [/\/dist\//] } },
    testTimeout: 180_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 30_000 } },
    env: {
      ETCDCTL_API: '3',
      ETCDCTL_DIAL_TIMEOUT: '30s',
      ETCDCTL_COMMAND_TIMEOUT: '60s',
      AWS_EC2_METADATA_DISABLED: 'true',
    },
  };
  const projects = ['packages', 'test'].map((name, groupOrder) => ({
    resolve,
    ssr: { resolve },
    plugins: [fromBuild],
    test: {
      ...common,
      name,
      include: files.filter((file) => file.startsWith(name)),
      // As in their release, the packages' tests share the loaded modules.
      isolate: name === 'test',
      sequence: { groupOrder },
    },
  }));
  const vitest = await startVitest('test', [], {
    root,
    config: false,
    watch: false,
    cache: false,
    maxWorkers: 2,
    projects,
  });
  await vitest.close();

  const modules = vitest.state.getTestModules();
  const failures = vitest.state
    .getUnhandledErrors()
    .map((error) => ({ file: '', test: 'unhandled error', error: (error as Error).message }));
  for (const file of files) {
    const note = (test: string, errors: readonly TestError[] = []): void => {
      for (const error of errors) failures.push({ file, test, error: textOf(error) });
    };
    const module = modules.find(({ moduleId }) => relative(root, moduleId) === file);
    note('', module?.errors());
    for (const suite of module?.children.allSuites() ?? []) note(suite.fullName, suite.errors());
    const tests = [...(module?.children.allTests() ?? [])];
    for (const test of tests) note(test.fullName, test.result().errors);
    if (tests.every((test) => test.result().state === 'skipped'))
      note('', [{ message: 'no test ran' }]);
  }
  return failures;
}
