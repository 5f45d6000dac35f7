// @module-tag search

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { ETCD_NEWEST, type EtcdTarget, startOurs, startReference } from '../etcd-targets.ts';

/** The test suites of OpenStack's clients of the JSON gateway pass on us what they pass on etcd. */

const PYTHON = join(TOOLS, 'etcd3gw', 'bin', 'python');
const available = (existsSync(PYTHON) && ETCD_NEWEST !== undefined) || process.env.CI !== undefined;

async function passed(suite: string, starting: Promise<EtcdTarget>): Promise<string[]> {
  const target = await starting;
  onTestFinished(() => target.close());
  const { endpoints } = target;
  const env = {
    ...process.env,
    TOOZ_TEST_HTTP_URL: `http://${endpoints}`,
    TOOZ_TEST_ETCD_PORT: endpoints.split(':')[1],
    TOOZ_TEST_URL: `etcd3+http://${endpoints}`,
  };
  const args = [
    '-m',
    'pytest',
    '-q',
    '-rp',
    '--tb=no',
    '-p',
    'no:cacheprovider',
    '--pyargs',
    suite,
  ];
  const output = await new Promise<string>((resolve) => {
    execFile(PYTHON, args, { env, cwd: tmpdir(), timeout: 500_000 }, (_error, stdout) =>
      resolve(stdout),
    );
  });
  return [...output.matchAll(/^PASSED \S*?::(\S+)/gm)].map(([, name]) => name!);
}

it.runIf(isLong && available).each([
  ['etcd3gw.tests.test_etcd3gw', 20],
  ['tooz.tests.test_coordination', 40],
])('%s', { timeout: 600_000 }, async (suite, atLeast) => {
  const [theirs, ours] = await Promise.all([
    passed(suite, startReference(ETCD_NEWEST)),
    passed(suite, startOurs()),
  ]);
  console.log(`${suite}: ${theirs.length} pass on etcd, ${ours.length} on Lockstep`);
  expect(theirs.length).toBeGreaterThanOrEqual(atLeast);
  expect(theirs.filter((name) => !ours.includes(name))).toEqual([]);
});
