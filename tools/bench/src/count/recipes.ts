// The requests of one lock cycle, as the Go clients of `npm run bench` send them.
import assert from 'node:assert';
import { createHash } from 'node:crypto';
import type { Socket } from 'node:net';
import { etcdApi } from '@lockstep/adapter-etcd';
import { encodeCommand, ReplySplitter, type Words } from '../../../simulator/src/wire/resp.ts';
import * as zk from '../../../simulator/src/wire/zookeeper.ts';
import { GrpcClient, requestOf } from './grpc-client.ts';

export interface Lock {
  acquire(): Promise<void>;
  release(): Promise<void>;
}

/** Opens a session. `name` equals `owner` unless the lock is shared. */
type Recipe = (socket: Socket, name: string, owner: string) => Promise<Lock>;

const { KV, LEASE, WATCH } = etcdApi;
const BY_CREATION = { sortTarget: 2, limit: 1 } as const;

const etcd: Recipe = async (socket, name) => {
  const client = new GrpcClient(socket);
  const lease = (await client.call(LEASE.grant, { TTL: 3600 })).ID;
  const key = Buffer.from(`${name}/${lease.toString(16)}`);
  const none = Buffer.alloc(0);
  const queue = { ...BY_CREATION, key: Buffer.from(`${name}/`), rangeEnd: Buffer.from(`${name}0`) };
  const first = { requestRange: requestOf(KV.range, { ...queue, sortOrder: 1 }) };
  const enqueue = requestOf(KV.txn, {
    compare: [{ result: 0, target: 1, key, createRevision: 0, rangeEnd: none }],
    success: [{ requestPut: requestOf(KV.put, { key, lease }) }, first],
    failure: [{ requestRange: requestOf(KV.range, { key }) }, first],
  });
  const watch = { rangeEnd: none, filters: [], watchId: 0n };
  const flags = { progressNotify: false, prevKv: false, fragment: false };
  return {
    async acquire() {
      const { header, responses } = await client.call(KV.txn, enqueue);
      if (responses[1]!.responseRange!.kvs[0]!.key.equals(key)) return;
      const maxCreateRevision = header!.revision - 1;
      for (;;) {
        const ahead = await client.call(KV.range, { ...queue, sortOrder: 2, maxCreateRevision });
        if (ahead.kvs[0] === undefined) break;
        const from = { key: ahead.kvs[0].key, startRevision: ahead.header!.revision };
        const createRequest = { ...watch, ...flags, ...from };
        await client.call(WATCH.watch, { createRequest }, (r) =>
          r.events.some((e) => e.type === 1),
        );
      }
      assert.equal((await client.call(KV.range, { key })).count, 1);
    },
    release: async () => assert.equal((await client.call(KV.deleteRange, { key })).deleted, 1),
  };
};

const GET_CHILDREN_2 = 12;
const EPHEMERAL_SEQUENTIAL = 3;

/** Where the path begins in a watch event. */
const EVENT_PATH_AT = 28;

interface ZookeeperSession {
  call(type: number, body: Buffer): Promise<zk.Reply>;
  /** By path. */
  readonly watchers: Map<string, () => void>;
}

async function openZookeeper(socket: Socket): Promise<ZookeeperSession> {
  const frames = new zk.FrameSplitter();
  const answers: ((payload: Buffer) => void)[] = [];
  const watchers = new Map<string, () => void>();
  let xid = 0;
  socket.on('data', (chunk: Buffer) => {
    frames.push(chunk);
    for (const payload of frames.take()) {
      if (payload.readInt32BE() === zk.EVENT_XID)
        watchers.get(payload.toString('latin1', EVENT_PATH_AT))?.();
      else if (payload.readInt32BE() !== zk.PING_XID) answers.shift()!(payload);
    }
  });
  const exchange = (bytes: Buffer): Promise<Buffer> =>
    new Promise((resolve) => {
      answers.push(resolve);
      socket.write(bytes);
    });
  await exchange(zk.connectFrame({ timeoutMs: 30_000 }));
  return {
    call: async (type, body) =>
      zk.readMessage(await exchange(zk.requestFrame(++xid, type, body))) as zk.Reply,
    watchers,
  };
}

const zookeeperSessions = new WeakMap<Socket, Promise<ZookeeperSession>>();

/** Contenders that get the same socket share its session. */
const zookeeper: Recipe = async (socket, name, owner) => {
  if (!zookeeperSessions.has(socket)) zookeeperSessions.set(socket, openZookeeper(socket));
  const { call, watchers } = await zookeeperSessions.get(socket)!;
  await call(zk.Op.create, zk.body.create(`/${name}`));
  const numberOf = (node: string): string => node.slice(-10);
  let path = '';
  return {
    async acquire() {
      const guid = createHash('md5').update(`${owner} ${path}`).digest('hex');
      const create = zk.body.create(`/${name}/_c_${guid}-lock-`, '', EPHEMERAL_SEQUENTIAL);
      path = (await call(zk.Op.create, create)).body.text();
      for (;;) {
        const nodes = (await call(GET_CHILDREN_2, zk.body.read(`/${name}`))).body.strings();
        const ahead = nodes.filter((node) => numberOf(node) < numberOf(path));
        if (ahead.length === 0) return;
        const last = ahead.reduce((a, b) => (numberOf(a) > numberOf(b) ? a : b));
        const watched = `/${name}/${last}`;
        const deleted = new Promise<void>((resolve) => watchers.set(watched, resolve));
        const { error } = await call(zk.Op.getData, zk.body.read(watched, true));
        if (error === 0) await deleted;
        watchers.delete(watched);
      }
    },
    release: async () => assert.equal((await call(zk.Op.delete, zk.body.delete(path))).error, 0),
  };
};

const UNLOCK =
  'if redis.call("get", KEYS[1]) == ARGV[1] then ' +
  'return redis.call("del", KEYS[1]) else return 0 end';

/** A plain Redis lock has no queue, so contenders use `LOCK ACQUIRE`. */
const redis: Recipe = async (socket, name, owner) => {
  const replies = new ReplySplitter();
  let answer = (_: string): void => {};
  socket.on('data', (chunk: Buffer) => {
    replies.push(chunk);
    const reply = replies.next();
    if (reply !== undefined) answer(reply.toString());
  });
  const command = (expected: RegExp, ...words: Words): (() => Promise<void>) => {
    const bytes = encodeCommand(words);
    return () =>
      new Promise<string>((resolve) => {
        answer = resolve;
        socket.write(bytes);
      }).then((reply) => assert.match(reply, expected));
  };
  if (name !== owner) {
    return {
      acquire: command(/^:/, 'LOCK', 'ACQUIRE', name, owner, 'PX', 30_000, 'BLOCK', 30_000),
      release: command(/^:1/, 'LOCK', 'RELEASE', name, owner),
    };
  }
  await command(/^\$40/, 'SCRIPT', 'LOAD', UNLOCK)();
  const sha = createHash('sha1').update(UNLOCK).digest('hex');
  return {
    acquire: command(/^\+OK/, 'SET', name, owner, 'NX', 'PX', 30_000),
    release: command(/^:1/, 'evalsha', sha, 1, name, owner),
  };
};

const GO_HEADERS = 'Host: 127.0.0.1\r\nUser-Agent: Go-http-client/1.1\r\nAccept-Encoding: gzip';

/** A contender that has lost waits in a blocking query, without the 5 s pause of `api.Lock`. */
const consul: Recipe = async (socket, name) => {
  let unread = '';
  let answer = (_: string): void => {};
  socket.setEncoding('latin1').on('data', (chunk: string) => {
    unread += chunk;
    const length = Number(/^content-length: (\d+)/im.exec(unread)?.[1]);
    if (unread.length !== unread.indexOf('\r\n\r\n') + 4 + length) return;
    answer(unread);
    unread = '';
  });
  const call = (request: string, body = ''): Promise<string> =>
    new Promise<string>((resolve) => {
      answer = resolve;
      const head = `${request} HTTP/1.1\r\n${GO_HEADERS}\r\nContent-Length: ${body.length}`;
      socket.write(`${head}\r\n\r\n${body}`);
    }).then((reply) => (reply.startsWith('HTTP/1.1 200') ? reply : assert.fail(reply)));
  const created = await call('PUT /v1/session/create', '{"TTL":"600s","Checks":[]}');
  const session = /"ID": ?"(.*?)"/.exec(created)![1];
  const put = async (verb: string): Promise<boolean> =>
    /true\s*$/.test(await call(`PUT /v1/kv/${name}?${verb}=${session}`));
  return {
    async acquire() {
      while (!(await put('acquire'))) {
        for (let reply = await call(`GET /v1/kv/${name}`); reply.includes('"Session"');) {
          const index = /^x-consul-index: (\d+)/im.exec(reply)![1];
          reply = await call(`GET /v1/kv/${name}?index=${index}`);
        }
      }
    },
    release: async () => assert(await put('release')),
  };
};

export const RECIPES = { etcd, zookeeper, redis, consul };
export type Protocol = keyof typeof RECIPES;
