// @module-tag release

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { CLUSTER } from '../../packages/adapter-etcd/src/wire/api.ts';
import { Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { freePorts } from '../support/ports.ts';
import { until } from '../support/until.ts';

const SRV = 33;
const Code = { Ok: 0, ServerFailure: 2, NoSuchName: 3 };
const directory = mkdtempSync(join(tmpdir(), 'lockstep-srv-'));
/** The ports at `localhost` for each name. */
const records = new Map<string, number[]>();
let questions = 0;

const u16 = (...values: number[]): Buffer =>
  Buffer.from(values.flatMap((value) => [value >> 8, value & 0xff]));

const dns = createSocket('udp4', (query, client) => {
  questions++;
  const labels: string[] = [];
  let at = 12;
  for (; query[at]! > 0; at += query[at]! + 1) {
    labels.push(query.toString('latin1', at + 1, at + 1 + query[at]!));
  }
  const name = labels.join('.').toLowerCase();
  const ports = records.get(name) ?? [];
  // Each member sees the records in another order.
  ports.push(...ports.splice(0, 1));
  const target = Buffer.from('\x09localhost\x00');
  const answers = ports.flatMap((port) => [
    u16(0xc00c, SRV, 1, 0, 0, 6 + target.length, 0, 0, port),
    target,
  ]);
  const missing = /(broken|down)\.test$/.test(name) ? Code.ServerFailure : Code.NoSuchName;
  const head = u16(
    query.readUInt16BE(),
    0x8180 | (ports.length ? Code.Ok : missing),
    1,
    ports.length,
    0,
    0,
  );
  dns.send([head, query.subarray(12, at + 5), ...answers], client.port, client.address);
});

beforeAll(() => once(dns.bind(0, '127.0.0.1'), 'listening'));
afterAll(() => {
  dns.close();
  rmSync(directory, { recursive: true, force: true });
});

function start(name: string, [peer = 0, etcd = 0, admin = 0]: number[], flags: string[]): Member {
  const resolver = `(await import('node:dns')).setServers(['127.0.0.1:${dns.address().port}'])`;
  const env = {
    NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(resolver)}`,
    LOCALDOMAIN: 'shop.svc.cluster.test down.test svc.cluster.test cluster.test',
    RES_OPTIONS: 'ndots:5',
  };
  const url = `http://127.0.0.1:${peer}`;
  const args = [
    ...[
      '--name',
      name,
      '--data-dir',
      join(directory, name),
      '--listen-admin',
      `127.0.0.1:${admin}`,
    ],
    ...['--listen-peer-urls', url, '--initial-advertise-peer-urls', url],
    ...['--listen-etcd', `127.0.0.1:${etcd}`, '--listen-redis=none', '--listen-zookeeper=none'],
  ];
  const member = new Member(
    name,
    { peer, etcd, admin, redis: 0, zookeeper: 0 },
    [...args, ...flags],
    env,
  );
  member.start();
  onTestFinished(() => member.stop());
  return member;
}

const healthy = (member: Member): Promise<void> =>
  until(
    () => member.healthy(),
    60_000,
    () => member.output,
  );

it('forms a cluster from SRV records, and ignores the discovery flags afterwards', async () => {
  const names = ['c', 'a', 'b'];
  const ports = await Promise.all(names.map(() => freePorts(3)));
  records.set(
    '_etcd-server-blue._tcp.example.test',
    ports.map(([peer]) => peer!),
  );
  const flags = ['--discovery-srv=example.test', '--discovery-srv-name=blue'];
  const members = names.map((name, i) => start(name, ports[i]!, flags));
  for (const member of members) await healthy(member);
  const client = new Etcd(members[1]!.ports.etcd);
  onTestFinished(() => client.close());
  const listed = async () =>
    (await client.call(CLUSTER.memberList)).members
      .map((one) => `${one.name} ${one.peerURLs}`)
      .sort();
  const expected = names.map((name, i) => `${name} http://localhost:${ports[i]![0]}`).sort();
  await expect.poll(listed, { timeout: 30_000 }).toEqual(expected);

  await members[0]!.stop('SIGTERM');
  questions = 0;
  await healthy(start('c', ports[0]!, [...flags, '--discovery=https://discovery.test/3f']));
  expect(questions).toBe(0);
}, 180_000);

it('completes the domain from the search list, as in a pod', async () => {
  const ports = await freePorts(3);
  records.set('_etcd-server._tcp.etcd.shop.svc.cluster.test', [ports[0]!]);
  // The name has fewer than five dots, so the search list comes first.
  records.set('_etcd-server._tcp.etcd.shop.svc', [1]);
  await healthy(start('pod', ports, ['--discovery-srv=etcd.shop.svc']));
}, 120_000);

it.each([
  ['no records', 'empty.test.', /_etcd-server\._tcp\.empty\.test\.? has no SRV records/],
  ['a search for a name that ends with a dot', 'etcd.shop.', /has no SRV records/],
  ['a failed lookup', 'broken.test', /lookup of .* failed \(ESERVFAIL\)/],
  ['records without this member', 'others.test', /lists localhost:1; .*--advertise-peer/],
  ['records for TLS without a certificate', 'tls.test', /has no --peer-cert-file/],
])('refuses %s', async (_, domain, message) => {
  records.set('_etcd-server._tcp.others.test', [1]).set('_etcd-server-ssl._tcp.tls.test', [1]);
  records.set('_etcd-server._tcp.etcd.shop.svc.cluster.test', [1]);
  const member = start('lost', await freePorts(3), [`--discovery-srv=${domain}`]);
  await until(() => !member.running, 60_000);
  expect(member.output).toMatch(message);
  expect(member.exitCode).not.toBe(0);
});
