// @module-tag release

// Goes through the table of what a tenant can use up, on one member with little memory.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { runDoctor } from '../../../apps/lockstep/src/commands/cluster/doctor/doctor.ts';
import type { Alarm } from '../../../packages/admin/src/api.ts';
import { TestAuthority } from '../../support/certificates.ts';
import { Cluster } from '../../support/cluster.ts';
import { freePorts } from '../../support/ports.ts';
import { LOG_IN, PROTOCOLS } from '../../support/tenant-clients.ts';
import { addTenant, changeTenant, setAuth } from '../../support/tenants.ts';
import { until } from '../../support/until.ts';
import { Actor, KIB, MIB, type Ports } from './actor.ts';
import { MEMORY_LIMIT, REDIS_CLIENTS_MAX, ROWS } from './rows.ts';

const PAGE = new URL('../../../docs/reference/tenant-shares.md', import.meta.url);
const TABLE = readFileSync(PAGE, 'utf8')
  .split('\n\n')
  .find((block) => block.startsWith('| What | Kept in |'))!
  .split('\n')
  .slice(2)
  .map((line) => line.split('|').map((cell) => cell.trim()))
  .map(([, what, , , finding], at) => [what!, finding!.replaceAll('`', ''), `t${at}x`] as const);

let authority: TestAuthority;
let cluster: Cluster;
let ports: Ports;
let admin: string;
let neighbour: Actor;

beforeAll(async () => {
  authority = new TestAuthority();
  const { cert, key } = await authority.issueLocal('member');
  const [etcd = 0, consul = 0, ...tls] = await freePorts(5);
  const [etcdTls, redisTls, zookeeperTls] = tls.map((port) => `127.0.0.1:${port}`);
  cluster = await Cluster.start(1, [
    ...['--cert-file', cert, '--key-file', key, '--trusted-ca-file', authority.ca],
    ...['--listen-etcd', `http://127.0.0.1:${etcd},https://${etcdTls}`],
    ...['--listen-consul', `http://127.0.0.1:${consul}`],
    ...['--listen-redis-tls', redisTls!, '--listen-zookeeper-tls', zookeeperTls!],
    ...['--memory-limit-bytes', `${MEMORY_LIMIT}`, '--quota-backend-bytes', `${MEMORY_LIMIT}`],
    ...['--redis-max-clients', `${REDIS_CLIENTS_MAX}`, '--request-timeout', '60s'],
  ]);
  const member = cluster.members[0]!;
  ports = { ...member.ports, etcd, consul, tls };
  admin = `127.0.0.1:${ports.admin}`;
  await until(async () => (await member.status())!.self.featureLevel >= 4, 60_000);
  const secret = await addTenant(admin, 'neighbour', { quotaBytes: MIB });
  neighbour = new Actor('neighbour', secret, ports, authority);
  await setAuth(admin, true);
});

afterAll(async () => {
  await cluster?.stop();
  authority?.remove();
});

async function doctor(): Promise<string> {
  let printed = '';
  const collect = (text: unknown): boolean => {
    printed += text;
    return true;
  };
  const spies = [
    vi.spyOn(console, 'log').mockImplementation(collect),
    vi.spyOn(process.stdout, 'write').mockImplementation(collect),
  ];
  await runDoctor({ admin: [admin], guessed: false, json: true }).finally(() => {
    for (const spy of spies) spy.mockRestore();
  });
  const findings: Alarm[] = JSON.parse(printed).findings;
  return findings.map(({ id, reason }) => `${id}: ${reason}`).join('\n');
}

it('has a case for each row of the table, and no other', () => {
  expect(Object.keys(ROWS)).toEqual(TABLE.map(([what]) => what));
});

it.each(TABLE)('%s', async (what, finding, name) => {
  const { exhaust, ...limits } = ROWS[what]!;
  const secret = await addTenant(admin, name, {
    quotaBytes: 256 * KIB,
    certificates: [name],
    ...limits,
  });
  onTestFinished(async () => void (await changeTenant(admin, { action: 'remove', name })));
  const earlier = await neighbour.redis();

  await exhaust(new Actor(name, secret, ports, authority), neighbour);

  for (const protocol of PROTOCOLS) {
    const client = await LOG_IN[protocol](ports[protocol], neighbour.name, neighbour.secret);
    onTestFinished(() => client.close());
    const lock = await client.lock(name);
    await lock.renew();
    await lock.release();
  }
  expect(await earlier.call('PING')).toBe('+PONG\r\n');
  await expect
    .poll(doctor, { timeout: 30_000, interval: 300 })
    .toMatch(new RegExp(`^${finding}: .*\\b${name}\\b`, 'm'));
  expect(await doctor()).not.toContain(neighbour.name);
});
