// A member that starts attracts no client that another member could serve.

import { once } from 'node:events';
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2';
import { createServer } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { BIN, Cluster, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { accepts } from '../support/launcher.ts';
import { freePorts } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { pass, until } from '../support/until.ts';
import { SocketClient, ZooKeeper } from '../support/zookeeper.ts';

const consulPorts = await freePorts(3);
const consulPortOf = (name: string): number => consulPorts[Number(name.slice(1)) - 1]!;
const portsOf = ({ name, ports }: Member) => ({ ...ports, consul: consulPortOf(name) });

let cluster: Cluster;
beforeAll(async () => {
  const env = (name: string) => ({ LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consulPortOf(name)}` });
  cluster = await Cluster.start(3, [], { env, main: BIN });
});
afterAll(() => cluster?.stop());

/** Polls often, because the first milliseconds of an open port are what is tested. */
async function opened(port: number): Promise<void> {
  while (!(await accepts(port))) await pass(5);
}

const http = (port: number, path: string, init?: RequestInit): Promise<Response> =>
  fetch(`http://127.0.0.1:${port}${path}`, { ...init, headers: { connection: 'close' } });

/** gRPC libraries send no call to a connection before they have the server's settings. */
function grpcConnection(port: number): { session: ClientHttp2Session; isReady: () => boolean } {
  const session = connectHttp2(`http://127.0.0.1:${port}`).on('error', () => undefined);
  onTestFinished(() => session.destroy());
  let isReady = false;
  session.once('remoteSettings', () => {
    isReady = true;
  });
  return { session, isReady: () => isReady };
}

it('a restarted member serves the first client that each port lets in', async () => {
  const [leader, member] = [await cluster.leader(), await cluster.follower()];
  const ports = portsOf(member);
  const writer = await Redis.open(leader.ports.redis);
  onTestFinished(() => writer.close());
  const write = () => Promise.all(Array.from({ length: 2000 }, () => writer.call('INCR', 'n')));
  const etcd = new Etcd(leader.ports.etcd);
  onTestFinished(() => etcd.close());
  // The member has a log to replay, and more to fetch.
  await write();
  await member.stop('SIGKILL');
  await write();
  const { revision } = (await etcd.put('missed', 'yes')).header!;
  member.start();

  const appliedWhen = async (isLetIn: Promise<unknown>): Promise<unknown> => {
    await isLetIn;
    const init = { method: 'POST', body: '{"key":"bWlzc2Vk","serializable":true}' };
    return (await (await http(ports.etcd, '/v3/kv/range', init)).json()).kvs?.[0].mod_revision;
  };
  const etcdPort = opened(ports.etcd);
  const [put, ...applied] = await Promise.all([
    etcdPort.then(() => http(ports.etcd, '/v3/kv/put', { method: 'POST', body: '{"key":"aw=="}' })),
    appliedWhen(etcdPort.then(() => once(grpcConnection(ports.etcd).session, 'remoteSettings'))),
    appliedWhen(opened(ports.redis)),
    appliedWhen(opened(ports.consul)),
  ]);
  expect(await put.json()).toHaveProperty('header');
  expect(applied).toEqual(Array(3).fill(String(revision)));
});

it('a member without a quorum answers probes at once, and serves after a wait', async () => {
  const member = cluster.members[0]!;
  const ports = portsOf(member);
  await cluster.stateHashes();
  await member.stop('SIGTERM');
  await Promise.all(cluster.members.map((each) => each.stop()));
  member.output = '';
  member.start();
  await until(() => member.output.includes(`${member.name} started`), 60_000);

  const grpc = grpcConnection(ports.etcd);
  const word = (text: string) => SocketClient.word(`127.0.0.1:${ports.zookeeper}`, text);
  const statusOf = async (path: string) => (await http(ports.etcd, path)).status;
  const seen = await Promise.all([
    ...['/version', '/metrics', '/health', '/readyz'].map(statusOf),
    ...['ruok', 'srvr'].map(word),
    ZooKeeper.open(ports.zookeeper).catch((error: Error) => error.message),
    ...[ports.redis, ports.consul].map(accepts),
  ]);
  expect([...seen, grpc.isReady()]).toEqual([
    ...[200, 200, 503, 503],
    ...['imok', expect.stringContaining('not currently serving')],
    'closed during the handshake',
    ...[false, false, false],
  ]);

  await once(grpc.session, 'remoteSettings');
  const etcd = new Etcd(ports.etcd);
  onTestFinished(() => etcd.close());
  const { kvs } = await etcd.range({ key: Buffer.from('missed'), serializable: true });
  expect(kvs).toHaveLength(1);
  const redis = await Redis.open(ports.redis);
  onTestFinished(() => redis.close());
  expect(await redis.call('INFO')).toContain('in_contact:0');
  expect(await (await http(ports.consul, '/v1/status/leader')).json()).toBe('');
});

it('a member whose port is taken while it starts exits with the usual advice', async () => {
  const member = cluster.members[0]!;
  await Promise.all(cluster.members.map((each) => each.stop()));
  member.output = '';
  member.start();
  await until(() => member.output.includes(`${member.name} started`), 60_000);
  const other = createServer().listen(portsOf(member).redis, '127.0.0.1');
  onTestFinished(() => void other.close());
  await once(other, 'listening');
  await until(() => !member.running, 60_000);
  await expect.poll(() => member.output).toMatch(/is in use; .* with --listen-redis/);
});
