// @module-tag search

import { Resolver } from 'node:dns/promises';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { etcdApi } from '@lockstep/adapter-etcd';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { freePort } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { until } from '../../support/until.ts';

/** CoreDNS with its etcd plugin and no cache: each question is a read of the cluster. */

const COREDNS = join(TOOLS, 'coredns');
const canRun = existsSync(COREDNS) || process.env.CI !== undefined;
const ROUNDS = 30;

/** Serves `example.test` from all members until the test ends. */
async function startCoreDns(cluster: Cluster): Promise<Resolver> {
  const port = await freePort();
  const endpoints = cluster.members.map(({ ports }) => `http://127.0.0.1:${ports.etcd}`).join(' ');
  const corefile = join(cluster.directory, 'Corefile');
  const plugins = `bind 127.0.0.1\nerrors\netcd {\nendpoint ${endpoints}\n}`;
  writeFileSync(corefile, `example.test:${port} {\n${plugins}\n}\n`);
  const child = spawnTied(COREDNS, ['-conf', corefile]);
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.on('data', (bytes) => {
      output += bytes;
    });
  }
  await until(
    () => output.includes('CoreDNS-'),
    60_000,
    () => output,
  );
  const resolver = new Resolver({ timeout: 30_000 });
  resolver.setServers([`127.0.0.1:${port}`]);
  return resolver;
}

it.runIf(isLong && canRun)(
  'CoreDNS answers what was written last, also once the leader is killed',
  async () => {
    const cluster = await Cluster.start();
    onTestFinished(() => cluster.stop());
    const dns = await startCoreDns(cluster);
    const leader = await cluster.leader();
    const others = cluster.members.filter((member) => member !== leader);
    const etcd = new Etcd(others[0]!.ports.etcd);
    onTestFinished(() => etcd.close());
    const publish = (path: string, record: object, lease?: bigint) =>
      etcd.put(`/skydns/test/example/${path}`, JSON.stringify(record), undefined, lease);
    const web = async () => (await dns.resolve4('web.example.test')).sort();

    const { ID } = await etcd.call(etcdApi.LEASE.grant, { TTL: 600 });
    await publish('web/leased', { host: '10.0.0.1', port: 8080 }, ID);
    await publish('note', { text: 'hello' });
    for (let round = 1; round <= ROUNDS; round++) {
      await publish('web/moving', { host: `10.0.1.${round}` });
      if (round === ROUNDS / 2) {
        await leader.stop();
        for (const member of others) await until(() => member.healthy(), 60_000);
      }
      expect(await web()).toEqual(['10.0.0.1', `10.0.1.${round}`]);
    }
    expect(await dns.resolveTxt('note.example.test')).toEqual([['hello']]);
    expect(await dns.resolveSrv('leased.web.example.test')).toMatchObject([{ port: 8080 }]);
    // A record lives as long as its lease has left; without an answer to that, 300 seconds.
    const [leased] = await dns.resolve4('leased.web.example.test', { ttl: true });
    expect(leased!.ttl).toBeGreaterThan(300);
    expect(leased!.ttl).toBeLessThanOrEqual(600);

    await etcd.call(etcdApi.LEASE.revoke, { ID });
    expect(await web()).toEqual([`10.0.1.${ROUNDS}`]);
    await etcd.delete('/skydns/test/example/web/moving');
    await expect(web()).rejects.toMatchObject({ code: 'ENOTFOUND' });
  },
);
