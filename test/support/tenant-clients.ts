// One tenant's connections to the four ports of a member, behind one small interface.
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { Redis, RedisError } from './redis.ts';
import { body, Op, requestFrame, ZooKeeper } from './zookeeper.ts';

export const PROTOCOLS = ['etcd', 'zookeeper', 'redis', 'consul'] as const;
export type Protocol = (typeof PROTOCOLS)[number];

/** Names are below the tenant's prefix. Each call rejects with the protocol's own error. */
export interface TenantClient {
  put(name: string, value: string): Promise<unknown>;
  delete(name: string): Promise<unknown>;
  /** Rejects if the lock is taken. Its lease lasts at least 40 s. */
  lock(name: string): Promise<HeldLock>;
  /** Whether the member has closed a connection. */
  wasClosed(): boolean;
  close(): void;
}

export interface HeldLock {
  /** Rejects unless it is still held. */
  renew(): Promise<unknown>;
  release(): Promise<unknown>;
}

function check(isTrue: unknown, answer: unknown): void {
  if (!isTrue) throw new Error(`unexpected answer: ${JSON.stringify(answer)}`);
}

function http(port: number, headers: Record<string, string>) {
  const agent = new Agent({ keepAlive: true });
  let wasClosed = false;
  async function ask(method: string, path: string, sent: string | object = '') {
    const asked = request({ host: '127.0.0.1', port, method, path, headers, agent });
    asked.once('socket', (socket) => {
      if (!asked.reusedSocket) socket.once('close', () => (wasClosed = true));
    });
    asked.end(typeof sent === 'string' ? sent : JSON.stringify(sent));
    const [response] = (await once(asked, 'response')) as [IncomingMessage];
    const answer = await text(response);
    if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${answer}`);
    return JSON.parse(answer);
  }
  return { ask, wasClosed: () => wasClosed, close: () => agent.destroy() };
}

async function etcd(port: number, tenant: string, secret: string): Promise<TenantClient> {
  const headers: Record<string, string> = {};
  const { ask, ...connection } = http(port, headers);
  const post = (path: string, sent: object) => ask('POST', `/v3/${path}`, sent);
  const key = (name: string): string => btoa(`${tenant}/${name}`);
  const { token } = await post('auth/authenticate', { name: tenant, password: secret });
  headers.authorization = token;
  return {
    ...connection,
    put: (name, value) => post('kv/put', { key: key(name), value: btoa(value) }),
    delete: (name) => post('kv/deleterange', { key: key(name) }),
    async lock(name) {
      const { ID } = await post('lease/grant', { TTL: 3600 });
      const held = await post('lock/lock', { name: key(name), lease: ID });
      async function renew(): Promise<void> {
        const renewed = await post('lease/keepalive', { ID });
        check(renewed.result?.TTL > 0, renewed);
        check((await post('kv/range', { key: held.key })).count === '1', held);
      }
      return { renew, release: () => post('lease/revoke', { ID }) };
    },
  };
}

const AUTH_XID = -4;
const EPHEMERAL = 1;
const NODE_EXISTS = -110;

async function zookeeper(port: number, tenant: string, secret: string): Promise<TenantClient> {
  const client = await ZooKeeper.attach(port, 40_000);
  const answer = client.reply(AUTH_XID);
  client.write(requestFrame(AUTH_XID, Op.auth, body.auth('digest', `${tenant}:${secret}`)));
  check((await answer).error === 0, `error ${(await answer).error}`);
  const path = (name: string): string => `/${tenant}/${name}`;
  async function call(op: number, bytes: Buffer, tolerated = 0): Promise<number> {
    const { error } = await client.call(op, bytes);
    check(error === 0 || error === tolerated, `error ${error}`);
    return error;
  }
  return {
    put: async (name, value) =>
      (await call(Op.create, body.create(path(name), value), NODE_EXISTS)) &&
      call(Op.setData, body.setData(path(name), value)),
    delete: (name) => call(Op.delete, body.delete(path(name))),
    async lock(name) {
      await call(Op.create, body.create(path(name), '', EPHEMERAL));
      return {
        renew: () => call(Op.exists, body.read(path(name))),
        release: () => call(Op.delete, body.delete(path(name))),
      };
    },
    wasClosed: () => client.closed,
    close: () => client.close(),
  };
}

async function redis(port: number, tenant: string, secret: string): Promise<TenantClient> {
  const client = await Redis.open(port);
  async function call(expected: unknown, ...words: (string | number)[]): Promise<void> {
    const reply = await client.call(...words);
    if (reply instanceof RedisError) throw reply;
    check(reply === expected, reply);
  }
  await call('OK', 'AUTH', secret).catch((error) => {
    client.close();
    throw error;
  });
  const key = (name: string): string => `${tenant}:${name}`;
  return {
    put: (name, value) => call('OK', 'SET', key(name), value),
    delete: (name) => call(1, 'DEL', key(name)),
    async lock(name) {
      await call('OK', 'SET', key(name), 'holder', 'NX', 'EX', 3600);
      return {
        renew: () => call(1, 'EXPIRE', key(name), 3600),
        release: () => call(1, 'DEL', key(name)),
      };
    },
    wasClosed: () => client.closed,
    close: () => client.close(),
  };
}

async function consul(port: number, tenant: string, secret: string): Promise<TenantClient> {
  const { ask, ...connection } = http(port, { 'x-consul-token': secret });
  const key = (name: string): string => `/v1/kv/${tenant}/${name}`;
  await ask('GET', '/v1/session/list');
  return {
    ...connection,
    put: (name, value) => ask('PUT', key(name), value),
    delete: (name) => ask('DELETE', key(name)),
    async lock(name) {
      const session = { TTL: '3600s', Behavior: 'delete', LockDelay: '1ms' };
      const { ID } = await ask('PUT', '/v1/session/create', session);
      check(await ask('PUT', `${key(name)}?acquire=${ID}`), 'taken');
      async function renew(): Promise<void> {
        await ask('PUT', `/v1/session/renew/${ID}`);
        check((await ask('GET', key(name)))[0].Session === ID, 'lost');
      }
      return { renew, release: () => ask('PUT', `/v1/session/destroy/${ID}`) };
    },
  };
}

/** Each rejects if the login fails. */
export const LOG_IN = { etcd, zookeeper, redis, consul };
