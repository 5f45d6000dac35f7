import { etcdApi, type RpcError } from '@lockstep/adapter-etcd';
import { ErrorCode, OpCode, Xid } from '@lockstep/adapter-zookeeper';
import type { MemberAdapters } from '../adapters/member-adapters.ts';
import { bytes } from './etcd-protocol-client.ts';
import type { ProtocolContext } from './protocol-client.ts';
import { RedisConnection, RespError } from './redis-connection.ts';
import { type Body, ZooKeeperConnection } from './zookeeper-connection.ts';
import { bodies, Flags } from './zookeeper-requests.ts';

export const PROTOCOLS = ['etcd', 'zookeeper', 'redis', 'consul'] as const;
export type Protocol = (typeof PROTOCOLS)[number];

/** Receives what went wrong, or undefined. */
export type Done = (failure: string | undefined) => void;

/** The requests that all protocols have, on one key and one lease. Replies may never come. */
export interface PlainConnection {
  /** Creates the key, under a lease where the protocol needs one to renew. Call it first. */
  open(done: Done): void;
  write(done: Done): void;
  read(done: Done): void;
  renew(done: Done): void;
  close(): void;
}

type Connect = (
  context: ProtocolContext,
  adapters: MemberAdapters,
  key: string,
  ttlMs: number,
) => PlainConnection;

const etcd: Connect = (_context, adapters, name, ttlMs) => {
  const { KV, LEASE } = etcdApi;
  const connection = adapters.connectEtcd(() => {});
  const key = bytes(name);
  const ending = (done: Done) => (error: RpcError | undefined) => done(error?.message);
  let ID = 0n;
  let renewed: Done = () => {};
  const renewals = connection.stream(LEASE.keepAlive, false, {
    response: ({ TTL }) => renewed(TTL > 0 ? undefined : 'the lease has ended'),
    ended: (error) => renewed(error?.message ?? 'the stream has ended'),
  });
  return {
    open(done) {
      connection.unary(LEASE.grant, { TTL: ttlMs / 1000 }, (error, response) => {
        ID = response?.ID ?? 0n;
        if (error !== undefined) done(error.message);
        else connection.unary(KV.put, { key, value: key }, ending(done));
      });
    },
    write: (done) => void connection.unary(KV.put, { key, value: key }, ending(done)),
    read: (done) => void connection.unary(KV.range, { key }, ending(done)),
    renew(done) {
      renewed = done;
      renewals.send({ ID });
    },
    close: () => connection.close(),
  };
};

const zookeeper: Connect = ({ world, name }, adapters, key, timeoutMs) => {
  const path = `/${key}`;
  let attached: () => void = () => {};
  const credentials = { id: 0n, password: new Uint8Array(16), timeoutMs };
  const connection = new ZooKeeperConnection(adapters, credentials, 0, {
    attached: () => attached(),
    event: () => {},
    closed: () => {},
    wrong: (what) => world.fail('SessionOrder', `${name} ${what}`),
  });
  const ask = (type: number, body: Body, done: Done, xid?: number): void => {
    const failureOf = (error: number) => (error === ErrorCode.Ok ? undefined : `error ${error}`);
    connection.ask(type, body, (reply) => done(reply ? failureOf(reply.error) : 'closed'), xid);
  };
  return {
    open(done) {
      attached = () => ask(OpCode.Create, bodies.create(path, key, Flags.Ephemeral), done);
    },
    write: (done) => ask(OpCode.SetData, bodies.setData(path, key, -1), done),
    read: (done) => ask(OpCode.GetData, bodies.read(path, false), done),
    renew: (done) =>
      connection.isOpen ? ask(OpCode.Ping, () => {}, done, Xid.Ping) : done('not connected'),
    close: () => connection.close(),
  };
};

const WRITE_SCRIPT = "return redis.call('set', KEYS[1], 'v')";
const RENEW_SCRIPT = `if redis.call('pexpire', KEYS[1], ARGV[1]) == 1 then return 1 end
  return redis.error_reply('the lock has ended')`;

const redis: Connect = ({ world, name }, adapters, key, ttlMs) => {
  const connection = new RedisConnection(adapters, {
    closed: () => {},
    surplus: () => world.fail('AnsweredOnce', `${name} gets a reply to no request`),
  });
  const ask = (done: Done, ...words: string[]): void =>
    connection.ask(words, (value) => {
      if (value instanceof RespError) done(value.text);
      else done(value === undefined ? 'closed' : undefined);
    });
  return {
    open: (done) => ask(done, 'SET', key, 'v', 'PX', `${ttlMs}`),
    write: (done) => ask(done, 'EVAL', WRITE_SCRIPT, '1', key),
    read: (done) => ask(done, 'GET', key),
    renew: (done) => ask(done, 'EVAL', RENEW_SCRIPT, '1', key, `${ttlMs}`),
    close: () => connection.close(),
  };
};

const consul: Connect = (_context, adapters, key, ttlMs) => {
  let session = '';
  const ask = (done: Done, line: string, body = ''): void =>
    void adapters.askConsul(line, body, ({ status, text }) => {
      if (status === 200 && line.endsWith('create')) session = JSON.parse(text).ID;
      done(status === 200 ? undefined : `${status} ${text}`);
    });
  const write = (done: Done): void => ask(done, `PUT kv/${key}`, 'v');
  return {
    open(done) {
      const created: Done = (failure) => (failure === undefined ? write(done) : done(failure));
      ask(created, 'PUT session/create', `{"TTL":"${ttlMs}ms"}`);
    },
    write,
    read: (done) => ask(done, `GET kv/${key}`),
    renew: (done) => ask(done, `PUT session/renew/${session}`),
    close: () => {},
  };
};

export const CONNECT: Record<Protocol, Connect> = { etcd, zookeeper, redis, consul };
