// The Node.js rows run in the test's own process.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import Consul from 'consul';
import { Etcd3, EtcdLockFailedError } from 'etcd3';
import { Redis } from 'ioredis';
import { Mutex, Semaphore } from 'redis-semaphore';
import Redlock4 from 'redlock';
import Redlock5 from 'redlock-5';
import { connect } from '../../../../packages/client/src/index.ts';
import { type Hold, LEASE_MS, POLL_MS, SESSION_MS, type Stage, shared } from './contender.ts';

function openRedis({ addresses, signal }: Stage): Redis {
  const client = new Redis(`redis://${addresses.Redis}`).on('error', () => undefined);
  signal.addEventListener('abort', () => client.disconnect());
  return client;
}

const redis = shared(openRedis);

/** Contenders do not share one: a few cancelled streams in a row open its circuit breaker. */
function openEtcd3({ addresses, signal, secret }: Stage): Etcd3 {
  const login = secret && { auth: { username: 'pay', password: secret } };
  const client = new Etcd3({ hosts: addresses.etcd, ...login });
  signal.addEventListener('abort', () => client.close());
  return client;
}

const lockstep = shared(async ({ addresses, signal, secret }) => {
  const client = await connect({ endpoints: addresses.etcd, secret, timeout: LEASE_MS, grace: 0 });
  signal.addEventListener('abort', () => void client.close());
  return client;
});

async function poll({ signal }: Stage, attempt: () => Promise<unknown>): Promise<void> {
  while (!(await attempt())) await sleep(POLL_MS, undefined, { signal });
}

async function lockAcquire(stage: Stage, name: string, ...options: string[]): Promise<Hold> {
  const client = openRedis(stage);
  const owner = randomUUID();
  const send = (command: string, ...words: (string | number)[]) =>
    client.call('LOCK', command, name, owner, ...words);
  const token = Number(await send('ACQUIRE', 'PX', LEASE_MS, 'BLOCK', 0, ...options));
  return { token, renew: () => send('EXTEND', 'PX', LEASE_MS), release: () => send('RELEASE') };
}

const TTL = { ttl: SESSION_MS };

const SEMAPHORE_OPTIONS = {
  lockTimeout: SESSION_MS,
  refreshInterval: SESSION_MS / 3,
  acquireTimeout: LEASE_MS,
  onLockLost: () => undefined,
};

async function acquired(lock: Mutex | Semaphore): Promise<Hold> {
  await lock.acquire();
  return lock;
}

export const NODE_LOCKS = {
  async setNx(stage, name) {
    const owner = randomUUID();
    const ifOwner = (call: string) => () => {
      const script = `return redis.call('get', KEYS[1]) == ARGV[1] and redis.call(${call})`;
      return redis(stage).eval(script, 1, name, owner, LEASE_MS);
    };
    await poll(stage, () => redis(stage).set(name, owner, 'PX', LEASE_MS, 'NX'));
    return { renew: ifOwner("'pexpire', KEYS[1], ARGV[2]"), release: ifOwner("'del', KEYS[1]") };
  },
  lockAcquire: (stage, name) => lockAcquire(stage, name),
  lockAcquireShared: (stage, name) => lockAcquire(stage, name, 'SHARED'),
  async redlock4(stage, name) {
    const manager = new Redlock4([redis(stage)], { retryCount: LEASE_MS / POLL_MS });
    const lock = await manager.lock(name, LEASE_MS);
    return { renew: () => lock.extend(LEASE_MS), release: () => lock.unlock() };
  },
  async redlock5(stage, name) {
    const manager = new Redlock5([redis(stage)], { retryCount: LEASE_MS / POLL_MS });
    let lock = await manager.acquire([name], LEASE_MS);
    async function renew(): Promise<void> {
      lock = await lock.extend(LEASE_MS);
    }
    return { renew, release: () => lock.release() };
  },
  'redis-semaphore/Mutex': (stage, name) =>
    acquired(new Mutex(redis(stage), name, SEMAPHORE_OPTIONS)),
  'redis-semaphore/Semaphore': (stage, name) =>
    acquired(new Semaphore(redis(stage), name, 2, SEMAPHORE_OPTIONS)),
  async 'etcd3/lock'(stage, name) {
    const client = openEtcd3(stage);
    let lock: Hold | undefined;
    await poll(stage, async () => {
      const attempt = client.lock(name);
      try {
        lock = await attempt.ttl(SESSION_MS / 1000).acquire();
      } catch (error) {
        if (error instanceof EtcdLockFailedError) return false;
        // Its lease would go on renewing.
        await attempt.release();
        throw error;
      }
      return true;
    });
    return lock!;
  },
  async 'etcd3/election'(stage, name) {
    const election = openEtcd3(stage).election(name, SESSION_MS / 1000);
    const campaign = election.campaign('node').on('error', () => undefined);
    await campaign.wait();
    return { release: () => campaign.resign() };
  },
  'client/lock': async (stage, name) => (await lockstep(stage)).lock(name, TTL),
  'client/campaign': async (stage, name) => (await lockstep(stage)).campaign(name, 'node', TTL),
  'client/semaphore': async (stage, name) => (await lockstep(stage)).semaphore(name, 2, TTL),
  async consul(stage, key) {
    const [host, port] = stage.addresses.Consul.split(':');
    const { kv, session } = new Consul({
      host,
      port: Number(port),
      ...(stage.secret && { defaults: { token: stage.secret } }),
    });
    const { ID: id } = await session.create({ ttl: `${LEASE_MS / 1000}s` });
    await poll(stage, () => kv.set({ key, value: '', acquire: id }));
    return {
      renew: () => session.renew(id),
      release: () => kv.set({ key, value: '', release: id }),
    };
  },
} satisfies Record<string, (stage: Stage, name: string) => Promise<Hold>>;
