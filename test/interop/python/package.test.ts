// @module-tag release
// @module-tag first

// Installs the Python package outside the checkout, and runs its own tests on that copy.
import { mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { PYTHON_CLIENT, wheelArguments } from '../../../scripts/workspace.js';
import { PYTHON } from '../../support/python-client.ts';
import { isLong } from '../../support/rounds.ts';
import { ROOT, run } from '../../support/tarballs.ts';
import { TOOLS } from '../../support/tools.ts';
import { testsWithFile } from '../consul/servers.ts';

const directory = mkdtempSync(join(tmpdir(), 'lockstep-python-'));
symlinkSync(join(ROOT, 'apps/lockstep/bin/lockstep.js'), join(directory, 'lockstep'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const TESTS = join(PYTHON_CLIENT, 'tests');
const PIP_INSTALL = ['-m', 'pip', 'install', '--disable-pip-version-check'];

async function pytest(python: string, path: string[], ...selection: string[]): Promise<void> {
  const env = [`PATH=${directory}:${process.env.PATH}`, `PYTHONPATH=${path.join(':')}`];
  const command = [python, '-m', 'pytest', '-q', '-pno:cacheprovider', ...selection];
  const output = await run(directory, 'env', ...env, ...command);
  expect(output).toMatch(/^\d+ passed(?!.*skipped)/m);
}

async function installWheel(): Promise<string> {
  await run(directory, PYTHON, ...wheelArguments(directory), '--no-build-isolation');
  const wheel = readdirSync(directory).find((file) => file.endsWith('.whl'))!;
  const site = join(directory, 'site');
  await run(directory, PYTHON, ...PIP_INSTALL, '--no-index', '--no-deps', '-t', site, wheel);
  return site;
}

// Each of these runs many tests. pytest limits each one, with `faulthandler_timeout`.
describe.runIf(testsWithFile(PYTHON))('the wheel', { timeout: 1_800_000 }, () => {
  let site: string;
  beforeAll(async () => {
    site = await installWheel();
  });

  it('passes the tests that need no other servers', () =>
    pytest(PYTHON, [site], TESTS, '-k', 'not (test_servers or busy_threads)'));

  describe.runIf(isLong)('with web and job servers installed', () => {
    const python = join(TOOLS, 'python-3.15/bin/python');
    it('passes all tests of the client', () =>
      pytest(python, [site], TESTS, '-k', 'not test_servers'));
    it('works under gunicorn, Celery and FastAPI', () =>
      pytest(python, [site], TESTS, '-k', 'test_servers'));
  });
});

it.runIf(isLong)('a git URL installs it with its dependencies', async () => {
  await run(directory, 'python3', '-m', 'venv', 'venv');
  const python = join(directory, 'venv/bin/python');
  const url = `git+file://${ROOT}#subdirectory=clients/python`;
  await run(directory, python, ...PIP_INSTALL, url, 'pytest');
  await pytest(python, [], join(TESTS, 'test_client.py'));
});
