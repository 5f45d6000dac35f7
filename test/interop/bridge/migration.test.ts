// @module-tag manual

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import * as pg from '../../../packages/fencing/examples/postgresql.ts';
import { Cluster, MAIN } from '../../support/cluster.ts';
import { readManual } from '../../support/manual.ts';
import { spawnTied } from '../../support/processes.ts';
import { Relay } from '../../support/relay.ts';
import { isLong } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';
import { jars, java, python } from '../drivers/runners.ts';
import { addressesOf, compileJava, here } from './programs.ts';

const WORKERS = 10;
const WITHIN_MS = 120_000;
const SOURCES = {
  python: 'migration/worker.py',
  java: 'migration/CuratorDeposits.java',
  js: 'migration/worker.mjs',
};

const GUIDE = readManual('docs/guides/move-a-fleet.md');
const blocksOf = (language: string): string[] =>
  [...GUIDE.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'gms'))].map(
    ([, code]) => code!,
  );

it.each(Object.entries(SOURCES))("the guide's %s is what the workers run", (language, source) => {
  const unindented = (code: string) => code.replace(/^ +/gm, '');
  const [block] = blocksOf(language);
  expect(unindented(readFileSync(here(source), 'utf8'))).toContain(unindented(block!));
});

/** PostgreSQL with the guide's table. JDBC needs TCP, so a port is forwarded to its socket. */
async function startDatabase() {
  const server = (await pg.postgresql.start(true, ''))!;
  const { client } = await pg.connect(server.address);
  const forwarder = await Relay.to(join(server.address, '.s.PGSQL.5432'));
  onTestFinished(async () => {
    forwarder.close();
    await client.end();
    await server.stop();
  });
  await client.query(blocksOf('sql')[0]!);
  await client.query('INSERT INTO account (balance) VALUES (0)');
  return { client, env: { PGHOST: '127.0.0.1', PGPORT: `${forwarder.port}`, PGUSER: 'postgres' } };
}

it.runIf(isLong)(
  'a fleet moves from redis-py to Curator to @lockstep/client, and no update is lost',
  async () => {
    const database = await startDatabase();
    const cluster = await Cluster.start();
    onTestFinished(() => cluster.stop());
    const libraries = [jars('zookeeper-java/lib'), jars('jdbc')];
    await compileJava([SOURCES.java], libraries, cluster.directory);
    const commands = {
      'redis-py': [python('redis-py'), here(SOURCES.python)],
      Curator: java([cluster.directory, ...libraries], 'CuratorDeposits'),
      '@lockstep/client': [process.execPath, here(SOURCES.js)],
    };
    const env = { ...process.env, ...addressesOf(cluster), ...database.env };
    const written = { 'redis-py': 0, Curator: 0, '@lockstep/client': 0 };
    const complaints: string[] = [];

    /** Returns after the worker's first update, with a function that stops it between two turns. */
    async function startWorker(library: keyof typeof commands): Promise<() => Promise<void>> {
      const [program, ...args] = commands[library];
      const child = spawnTied(program!, args, { env, stdio: ['pipe', 'pipe', 'inherit'] });
      onTestFinished(() => void child.kill('SIGKILL'));
      const closed = once(child, 'close');
      let hasWritten = false;
      createInterface(child.stdout!).on('line', (line) => {
        hasWritten ||= line === 'written';
        if (line === 'written') written[library]++;
        else complaints.push(`${library}: ${line}`);
      });
      const describe = () => `an update by ${library}`;
      await until(() => hasWritten, WITHIN_MS, describe);
      return async () => {
        child.stdin!.end('\n');
        expect(await closed).toEqual([0, null]);
      };
    }

    /** Runs one of the guide's commands against this cluster. */
    async function bridge(action: string): Promise<void> {
      const [, words] = GUIDE.match(`\nlockstep (bridge ${action} .*) --admin `)!;
      const admin = ['--admin', `127.0.0.1:${cluster.members[0]!.ports.admin}`];
      await promisify(execFile)(process.execPath, [MAIN, ...words!.split(' '), ...admin]);
    }

    const fleet = await Promise.all(Array.from({ length: WORKERS }, () => startWorker('redis-py')));
    await bridge('add');
    for (const library of ['Curator', '@lockstep/client'] as const) {
      for (const [i, stopOld] of fleet.entries()) {
        fleet[i] = await startWorker(library);
        await stopOld();
      }
    }
    // The bridge remembers redis-py's polls for a minute.
    const isRemoved = () =>
      bridge('remove').then(
        () => true,
        () => false,
      );
    await until(isRemoved, WITHIN_MS, () => 'the removal');
    const atRemoval = written['@lockstep/client'];
    await until(() => written['@lockstep/client'] > atRemoval + 2 * WORKERS, WITHIN_MS);
    await Promise.all(fleet.map((stop) => stop()));

    console.log('updates:', written);
    // A worker whose token is rejected did not hold the lock alone.
    expect(complaints).toEqual([]);
    const balance = Object.values(written).reduce((sum, count) => sum + count);
    const { rows } = await database.client.query('SELECT balance FROM account');
    expect(rows).toEqual([{ balance }]);
  },
  900_000,
);
