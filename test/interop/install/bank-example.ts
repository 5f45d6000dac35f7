// The bank example and the guides that build on it, installed from tarballs outside the clone.

import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { startTestServer } from '../../../apps/lockstep/testing/index.cjs';
import { manualPath, readManual } from '../../support/manual.ts';
import { type PostgresqlOnTcp, startPostgresqlOnTcp } from '../../support/postgresql.ts';
import { isLong } from '../../support/rounds.ts';
import { pack, ROOT, run } from '../../support/tarballs.ts';
import { TOOLS } from '../../support/tools.ts';

const TYPED = `import { connect } from '@lockstep/client';
import { fenceTransaction } from '@lockstep/fencing';
import { startTestServer } from 'lockstep-server/testing';

export async function main(): Promise<void> {
  await using server = await startTestServer();
  await using client = await connect({ endpoints: server.etcd });
  await client.withLocks(['a'], (hold) => fenceTransaction('mysql', String, hold));
  // @ts-expect-error: names are an array
  await client.withLocks('a', () => 0);
}`;

const FAKED = `jest.useFakeTimers();
const { connect } = require('@lockstep/client');
const { startTestServer } = require('lockstep-server/testing');

test('fake timers', async () => {
  const server = await startTestServer();
  const client = await connect({ endpoints: server.etcd, timeout: 60000 });
  await client.withLock('a', async () => {
    await jest.advanceTimersByTimeAsync(3600000);
    await expect(client.lock('a', { wait: 20 })).rejects.toMatchObject({ code: 'LOCK_BUSY' });
  });
  await client.close().then(server.stop);
});`;

const RUNNERS = [
  // Like Jest, Node.js cannot require an ES module with this flag.
  ['node --no-experimental-require-module --test-reporter=tap bank.test.js', /# pass 1\n/],
  ['node --test --test-reporter=tap bank.test.js', /# pass 1\n/],
  ['jest --testTimeout=120000 bank.test.js', /Tests: +1 passed/],
  ['vitest run --globals --testTimeout=120000 bank.test.js', /Tests +1 passed/],
] as const;

/** `parent` is a project in which the server's tarball is installed. */
export function testBankExample(parent: string): void {
  const project = join(parent, 'bank');
  let database: PostgresqlOnTcp;
  function shell(script: string): Promise<string> {
    const url = `postgresql://postgres@127.0.0.1:${database.port}/postgres`;
    const bins = [project, parent].map((one) => join(one, 'node_modules/.bin')).join(':');
    const variables = `DATABASE_URL=${url} PATH="${bins}:$PATH" NO_COLOR=1`;
    return run(project, 'sh', '-ec', `exec 2>&1; export ${variables}; ${script}`);
  }

  beforeAll(async () => {
    database = await startPostgresqlOnTcp();
    cpSync(manualPath('examples/bank'), project, { recursive: true });
    const libraries = await pack(ROOT, project, '-w', 'packages/client', '-w', 'packages/fencing');
    const all = [...libraries, ...(isLong ? ['jest@30', 'vitest@4'] : [])];
    await run(project, 'npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', ...all);
    await shell(
      /```sh\n(psql .*?)```/s.exec(readFileSync(join(project, 'README.md'), 'utf8'))![1]!,
    );
    for (const guide of ['two-locks', 'testing']) {
      const page = readManual(`docs/guides/${guide}.md`);
      for (const [, code, file] of page.matchAll(/^```\w+\n(\S+ (\S+)\n.*?)^```$/gms)) {
        writeFileSync(join(project, file!), code!);
      }
    }
  }, 1_200_000);
  afterAll(() => database?.stop());

  it.each(isLong ? RUNNERS : RUNNERS.slice(0, 1))('passes %s', async (command, summary) => {
    expect(await shell(command)).toMatch(summary);
  });

  it.runIf(isLong)("works under Jest's fake timers", async () => {
    writeFileSync(join(project, 'faked.test.js'), FAKED);
    expect(await shell('jest --testTimeout=120000 faked.test.js')).toMatch(/Tests: +1 passed/);
  });

  it('has types for require and import, and one copy of each class', async () => {
    for (const file of ['typed.cts', 'typed.mts']) writeFileSync(join(project, file), TYPED);
    const types = ['--types', 'node', '--typeRoots', join(ROOT, 'node_modules/@types')];
    const options = ['--strict', '--noEmit', '--module', 'node16', '--target', 'esnext', ...types];
    await run(project, join(ROOT, 'node_modules/.bin/tsc'), ...options, 'typed.cts', 'typed.mts');
    const program = `for (const name of ['@lockstep/client', '@lockstep/fencing']) {
      const required = require(name).UnknownOutcomeError;
      import(name).then((all) => console.log(all.UnknownOutcomeError === required));
    }`;
    expect(await run(project, process.execPath, '-e', program)).toBe('true\ntrue\n');
  });

  it('runs the guide to two locks', async () => {
    const server = await startTestServer();
    onTestFinished(server.stop);
    const transfer = (words: string) =>
      shell(`ENDPOINTS=${server.etcd} node transfer.mjs ${words}`);
    await Promise.all(['3 4 30', '4 3 5'].map(transfer));
    const query = 'SELECT balance FROM accounts WHERE id IN (3, 4) ORDER BY id';
    expect(await shell(`psql -XAtc '${query}' $DATABASE_URL`)).toBe('9975\n10025\n');
  });

  it('runs the guide to testing', async () => {
    expect(await shell('node --test-reporter=tap outage.test.mjs')).toContain('# pass 1\n');
    expect(await shell(`'${join(TOOLS, 'redis-py/bin/python')}' outage.py`)).toBe('');
  });
}
