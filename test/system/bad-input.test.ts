import { connect, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RangeRequest } from '../../packages/adapter-etcd/src/gen/rpc.ts';
import { headerBlock } from '../../packages/adapter-etcd/src/http2/header-block.ts';
import {
  Flag,
  FrameType,
  frame,
  PREFACE,
  uint32,
} from '../../packages/adapter-etcd/src/http2/protocol.ts';
import { Random } from '../chaos/random.ts';
import { Cluster } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { Redis } from '../support/redis.ts';
import { rounds } from '../support/rounds.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const BAD_REQUEST = /^HTTP\/1\.1 400 /;
/** All that each port may send before it closes the connection. ZooKeeper sends nothing. */
const PORTS = [
  ['etcd', BAD_REQUEST],
  ['zookeeper', /^$/],
  ['redis', /^(-ERR [^\r\n]*\r\n)+$/],
  ['peer', BAD_REQUEST],
  ['admin', BAD_REQUEST],
] as const;

function raw(port: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1', () => resolve(socket));
    socket.on('error', reject);
    socket.on('error', () => undefined);
  });
}

const residentBytes = async (adminPort: number): Promise<number> => {
  const text = await (await fetch(`http://127.0.0.1:${adminPort}/metrics`)).text();
  return Number(/^process_resident_memory_bytes (\S+)$/m.exec(text)?.[1]);
};

/** What a client sends that opens a connection and asks for a key so many times, heeding no limit. */
function etcdRanges(key: string, count: number): Buffer {
  const head = headerBlock([
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', '/etcdserverpb.KV/Range'],
    ['content-type', 'application/grpc'],
  ]);
  const empty = Buffer.alloc(0);
  const request = { ...RangeRequest.decode(empty), key: Buffer.from(key), serializable: true };
  const bytes = RangeRequest.encode(request).finish();
  const message = Buffer.concat([Buffer.alloc(1), uint32(bytes.length), bytes]);
  const frames = [PREFACE, frame(FrameType.settings, 0, 0, empty)];
  for (let id = 1; id < 2 * count; id += 2) {
    frames.push(frame(FrameType.headers, Flag.endHeaders, id, head));
    frames.push(frame(FrameType.data, Flag.endStream, id, message));
  }
  return Buffer.concat(frames);
}

describe('bad input at every port', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start(rounds(1, 3));
  });
  afterAll(() => cluster?.stop());

  /** Every port still does its work for others, with answers in bounded time. */
  const othersDoNotNotice = async (): Promise<void> => {
    const [member] = cluster.members;
    if (member === undefined) throw new Error('no member');
    const etcd = new Etcd(member.ports.etcd);
    await etcd.put('others', 'x');
    etcd.close();
    const redis = await Redis.open(member.ports.redis);
    expect(await redis.call('SET', 'others', 'x')).toBe('OK');
    redis.close();
    const zookeeper = await ZooKeeper.open(member.ports.zookeeper);
    const exists = await zookeeper.call(Op.exists, body.read('/'));
    expect(exists.error).toBe(0);
    zookeeper.close();
  };

  it.each(PORTS)('%s: random bytes end in an error or a closed connection', async (name, error) => {
    const port = cluster.members[0]?.ports[name] ?? 0;
    const random = new Random(1, name);
    const replyTo = async (bytes: Buffer): Promise<string> => {
      const socket = await raw(port);
      let reply = '';
      socket.on('data', (chunk: Buffer) => {
        reply += chunk.toString('latin1');
      });
      // What looks like half a frame may wait for the rest; that ends when we half-close.
      socket.end(bytes);
      await new Promise((resolve) => socket.once('close', resolve));
      return reply;
    };
    for (let round = 0; round < 20; round++) {
      const length = 1 + ((round * 997) % 5000);
      const reply = await replyTo(Buffer.from(Array.from({ length }, () => random.below(256))));
      if (reply !== '') expect(reply, `round ${round}`).toMatch(error);
    }
    expect(cluster.members[0]?.failures).toBe(0);
    await othersDoNotNotice();
  });

  it('oversized frames are refused without being stored', async () => {
    const ports = cluster.members[0]?.ports;
    if (ports === undefined) throw new Error('no member');
    const redis = await raw(ports.redis);
    const answer = new Promise<string>((resolve) =>
      redis.once('data', (bytes) => resolve(bytes.toString())),
    );
    redis.write('*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$999999999\r\n');
    expect(await answer).toMatch(/^-ERR Protocol error: invalid bulk length/);
    const zookeeper = await raw(ports.zookeeper);
    const closed = new Promise((resolve) => zookeeper.once('close', resolve));
    zookeeper.write(Buffer.from([0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0]));
    await closed;
    const etcd = new Etcd(ports.etcd);
    const error = await etcd.put('big', 'x'.repeat(3 * 1024 * 1024)).catch((e: Error) => e);
    expect(String(error)).toMatch(/too large|larger than max|RESOURCE_EXHAUSTED/);
    etcd.close();
    redis.destroy();
    await othersDoNotNotice();
  });

  it('half a frame and then silence holds nobody up', async () => {
    const ports = cluster.members[0]?.ports;
    if (ports === undefined) throw new Error('no member');
    const halves: [number, Buffer][] = [
      [ports.redis, Buffer.from('*2\r\n$3\r\nGET\r\n$10\r\nabc')],
      [ports.zookeeper, Buffer.from([0, 0, 0, 45, 0, 0])],
      [ports.etcd, Buffer.from('PRI * HTTP/2.0\r\n\r\nSM')],
      [ports.admin, Buffer.from('GET /sta')],
    ];
    const sockets = await Promise.all(
      halves.flatMap(([port, half]) =>
        Array.from({ length: 50 }, async () => {
          const socket = await raw(port);
          socket.write(half);
          return socket;
        }),
      ),
    );
    await othersDoNotNotice();
    for (const socket of sockets) socket.destroy();
  });

  it('100,000 pipelined requests whose replies nobody reads: memory stays bounded', async () => {
    const member = cluster.members[0];
    if (member === undefined) throw new Error('no member');
    const before = await residentBytes(member.ports.admin);
    // Together more than 2 GB if all of them were kept.

    const redis = await raw(member.ports.redis);
    redis.pause();
    const value = 'v'.repeat(10_000);
    redis.write(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$10000\r\n${value}\r\n`);
    redis.write('*2\r\n$3\r\nGET\r\n$1\r\nk\r\n'.repeat(100_000));

    const client = await ZooKeeper.open(member.ports.zookeeper, 30_000);
    await client.call(Op.create, body.create('/unread', value));
    const zookeeper = client.takeSocket();
    zookeeper.pause();
    const frames = Array.from({ length: 100_000 }, () =>
      client.encode(Op.getData, body.read('/unread')),
    );
    zookeeper.write(Buffer.concat(frames.map(({ frame }) => frame)));

    // The adapters stop reading these sockets once replies pile up; others go on.
    await othersDoNotNotice();
    const after = await residentBytes(member.ports.admin);
    expect((after - before) / 1024 / 1024).toBeLessThan(500);
    redis.destroy();
    zookeeper.destroy();
    await othersDoNotNotice();
  });

  it('etcd: 100,000 pipelined calls whose answers nobody reads: memory stays bounded', async () => {
    const { ports } = cluster.members[0]!;
    const etcd = new Etcd(ports.etcd);
    // 1 GB if all answers were kept.
    await etcd.put('unread', 'v'.repeat(10_000));
    etcd.close();
    const before = await residentBytes(ports.admin);
    const socket = await raw(ports.etcd);
    socket.pause();
    // Ends when the server has read all that the kernel does not hold, or has hung up.
    const sent = new Promise((resolve) => socket.write(etcdRanges('unread', 100_000), resolve));
    await Promise.all([sent, othersDoNotNotice()]);
    await othersDoNotNotice();
    const after = await residentBytes(ports.admin);
    const metrics = await (await fetch(`http://127.0.0.1:${ports.etcd}/metrics`)).text();
    const begun = Number(/^grpc_server_started_total{.*"Range"} (\d+)$/m.exec(metrics)?.[1]);
    // As many as may be open, and the few whose answers fit into the first window.
    expect(begun).toBeGreaterThan(0);
    expect(begun).toBeLessThan(20_100);
    expect((after - before) / 1024 / 1024).toBeLessThan(500);
    socket.destroy();
    await othersDoNotNotice();
  });
});
