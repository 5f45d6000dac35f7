// @module-tag search

import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { CutOverReport } from '../../packages/adapter-redis/src/index.ts';
import { Cluster } from '../support/cluster.ts';
import { isLong } from '../support/rounds.ts';
import { TOOLS } from '../support/tools.ts';
import { Fleet } from './redis/fleet.ts';
import { LOCK_LIBRARIES } from './redis/lock-client.ts';
import { connectTo, forwardTo, startOld, startReplica } from './redis/move.ts';
import type { OldOptions } from './redis/old-server.ts';

/** A cut-over under lock traffic from each kind of server does what its dry run has reported. */

const LIBRARY = LOCK_LIBRARIES.find(({ name }) => name === 'ioredis')!;
const version = (name: string) => ({ program: join(TOOLS, `redis-${name}/bin/redis-server`) });
const MANAGED =
  'CONFIG DEBUG SAVE BGSAVE BGREWRITEAOF MIGRATE REPLICAOF SLAVEOF SHUTDOWN SYNC PSYNC'
    .split(' ')
    .map((name) => `rename-command ${name} ""`);
/** Some of these work only at some of the servers. */
const COMMANDS = [
  'PFCOUNT none',
  'XADD none NOMKSTREAM KEEPREF * f v',
  'XTRIM none MAXLEN 0 ACKED',
  'ZUNION 1 none AGGREGATE COUNT',
  'SET none b IFEQ a',
  'EXPIRE none 1 GT',
  'HGETEX none FIELDS 1 f',
].map((line) => line.split(' '));

describe.runIf(isLong)('a cut-over from', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start();
  });
  afterAll(() => cluster.stop());

  it.each<[string, OldOptions, number, RegExp[]]>([
    ['Redis 6.2', version('6.2.5'), 0, [/older than Redis 7.0/]],
    ['Redis 8.8', version('8.8.0'), 0, []],
    ['Sentinel with two replicas', {}, 2, []],
    ['managed Redis', { lines: MANAGED }, 0, [/stays writable/, /notifications/]],
  ])('%s', async (_, options, replicas, risks) => {
    const [old, member] = [await startOld(options), cluster.members[0]!];
    const servers = [old];
    while (servers.length <= replicas) servers.push(await startReplica(old));
    const lines = [`sentinel monitor main 127.0.0.1 ${old.port} 1`];
    const { port } = replicas > 0 ? await startOld({ lines }) : old;
    const { cutOver } = await forwardTo(
      member,
      `127.0.0.1:${port}`,
      replicas > 0 ? { sentinel: 'main' } : {},
    );
    await cluster.allHealthy();
    const client = await connectTo(member);
    await client.call('MSET', 'lock:a', 'me', 'page', 'text');
    const replies = () => Promise.all(client.pipeline(COMMANDS));
    const before = await replies();
    const fleet = new Fleet(600_000);
    onTestFinished(() => fleet.stop());
    await Promise.all(
      cluster.members.map(({ ports }) => fleet.add(LIBRARY, `127.0.0.1:${ports.redis}`)),
    );
    await fleet.progress();

    const flags = ['--match', 'row', '--match', 'lock:*', '--accept-risks', '--json'];
    let report!: CutOverReport;
    await fleet.whileHeld(async () => {
      report = JSON.parse((await cutOver(...flags, '--dry-run')).stdout);
      const { stdout, text } = await cutOver(...flags);
      const result = { copied: report.moving.count, leftBehind: report.staying.count };
      expect(JSON.parse(stdout)).toMatchObject({ phase: 'switched', result });
      expect(text.match(/(?<=^risk: ).*/gm)).toEqual(report.risks);
      const keys = ((await client.call('KEYS', '*')) as string[]).map((key) => `'${key}'`);
      expect(keys.sort()).toEqual(report.moving.names.sort());
      expect([keys.length, report.staying.names]).toEqual([2, ["'page'"]]);
    });
    await fleet.progress();
    await fleet.stop();
    expect([...fleet.holds.violations(), ...fleet.failures]).toEqual([]);

    const after = await replies();
    const broken = COMMANDS.filter(
      (_, at) => after[at] instanceof Error && !(before[at] instanceof Error),
    );
    expect(report.risks.join().match(/(?<=lacks )\w+/g)).toEqual(broken.map(([name]) => name));
    expect(report.risks.filter((risk) => !risk.includes('lacks'))).toEqual(
      risks.map((risk) => expect.stringMatching(risk)),
    );
    expect(report.fenced).toHaveLength(options.lines ? 0 : servers.length);
    for (const server of servers) {
      await server.restart();
      await server.call('REPLICAOF', 'NO', 'ONE');
      expect(await server.takesWrites()).toBe(!report.fenced.includes(`127.0.0.1:${server.port}`));
    }
  });
});
