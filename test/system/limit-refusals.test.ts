// One member with low limits. Each refusal must reach the log, `doctor`, INFO and the metrics.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lockstep } from '../../apps/lockstep/test/run-command.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { freePort } from '../support/ports.ts';
import { CLOSED, RawClient } from '../support/redis.ts';
import { testsWith } from '../support/tools.ts';
import { ZooKeeper } from '../support/zookeeper.ts';

/** Half of them are for clients. */
const FILES = 400;
const REDIS_CLIENTS_MAX = 5;
const TOO_MANY = '-ERR max number of clients reached\r\n';
const PATIENCE = { timeout: 60_000 };

describe.runIf(testsWith('prlimit'))('a client that is refused', () => {
  const directory = temporaryDirectory(afterAll, 'lockstep-limits-');
  const clients: { close(): void }[] = [];
  let cluster: Cluster;
  let member: Member;
  let consul = 0;
  let operator: RawClient;

  async function open(port: number): Promise<RawClient> {
    const client = await RawClient.open(port);
    clients.push(client);
    return client;
  }

  async function info(field: string): Promise<number> {
    const stats = await operator.call('INFO', 'stats');
    return Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(stats)?.[1]);
  }

  async function counted(limit: string): Promise<number> {
    const metrics = await (await fetch(`http://127.0.0.1:${member.ports.admin}/metrics`)).text();
    const series = new RegExp(`^lockstep_limit_refusals_total{limit="${limit}"} (\\d+)`, 'm');
    return Number(series.exec(metrics)?.[1]);
  }

  async function expectReport(limit: string, count: number, remedy: string): Promise<void> {
    await expect.poll(() => member.output, PATIENCE).toMatch(new RegExp(`Refused a .*${remedy}`));
    expect(await counted(limit)).toBe(count);
    const doctor = async () =>
      (await lockstep('doctor', '--admin', `127.0.0.1:${member.ports.admin}`)).out;
    await expect.poll(doctor, PATIENCE).toContain(remedy);
  }

  beforeAll(async () => {
    const zoo = join(directory, 'zoo.cfg');
    writeFileSync(zoo, 'maxClientCnxns=2\njute.maxbuffer=1000\n');
    consul = await freePort();
    cluster = await Cluster.start(1, [
      ...['--zoo-cfg', zoo, '--redis-max-clients', `${REDIS_CLIENTS_MAX}`],
      ...['--listen-consul', `127.0.0.1:${consul}`],
    ]);
    member = cluster.members[0]!;
    execFileSync('prlimit', ['--pid', String(member.pid), `--nofile=${FILES}:${FILES}`]);
    operator = await open(member.ports.redis);
  });

  afterAll(async () => {
    for (const client of clients) client.close();
    await cluster?.stop();
  });

  it('at jute.maxbuffer is reported', async () => {
    const client = await open(member.ports.zookeeper);
    client.write('\0\0\x10\0');
    await client.whenClosed();
    await expectReport('zookeeper-request-size', 1, 'jute.maxbuffer');
  });

  it('at maxClientCnxns is reported with its address', async () => {
    for (let i = 0; i < 2; i++) clients.push(await ZooKeeper.open(member.ports.zookeeper, 40_000));
    await (await open(member.ports.zookeeper)).whenClosed();
    await expectReport('zookeeper-connections-per-address', 1, 'maxClientCnxns');
    expect(member.output).toContain('from 127.0.0.1 on the zookeeper port');
  });

  it('at --redis-max-clients is reported', async () => {
    for (let i = 1; i < REDIS_CLIENTS_MAX; i++) await open(member.ports.redis);
    expect(await (await open(member.ports.redis)).next()).toBe(TOO_MANY);
    await expectReport('redis-max-clients', 1, '--redis-max-clients');
  });

  it("at the open-file limit gets its protocol's error, and is reported", async () => {
    // A silent etcd connection stays for minutes. The last one finds no place.
    for (let i = 0; i < FILES / 2; i++) await open(member.ports.etcd);
    await (await open(member.ports.etcd)).whenClosed();
    const [files, rejected, all] = [
      await counted('open-files'),
      await info('rejected_connections'),
      await info('limit_refusals'),
    ];

    const crowd = await Promise.all(Array.from({ length: 50 }, () => open(member.ports.redis)));
    expect(new Set(await Promise.all(crowd.map((one) => one.next())))).toEqual(new Set([TOO_MANY]));
    expect(await info('rejected_connections')).toBe(rejected + 50);
    expect(await (await open(member.ports.zookeeper)).next()).toBe(CLOSED);
    // A port without connections still takes one.
    await open(consul);
    expect(await text(connect(consul, '127.0.0.1'))).toMatch(/^HTTP\/1.1 429 /);

    expect(await info('limit_refusals')).toBe(all + 52);
    await expectReport('open-files', files + 52, 'ulimit -n');
    await expect.poll(() => member.output, PATIENCE).toContain('on the consul port');
    // A line a minute for each port.
    expect(member.output.match(/Refused a .* at the open-file limit/g)!.length).toBeLessThan(10);
  });
});
