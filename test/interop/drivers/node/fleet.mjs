// The Node.js workers of the bridge's fleet. Each takes turns with the lock `job` until its first error.
import { randomUUID } from 'node:crypto';
import { Redis } from 'ioredis';
import Redlock from 'redlock-5';

const { ETCD, REDIS, RESOURCE } = process.env;
const LEASE_MS = Number(process.env.LEASE_MS);

async function use(client, token) {
  for (const step of ['read', 'write']) {
    await (await fetch(`http://${RESOURCE}/${step}?client=${client}&token=${token}`)).text();
  }
}

async function withRedis(work) {
  const members = REDIS.split(',');
  const address = members[Math.floor(Math.random() * members.length)];
  const redis = new Redis(`redis://${address}`, { retryStrategy: null });
  redis.on('error', () => {});
  await work(redis).finally(() => redis.disconnect());
}

/** Kept over a lost connection, so that the next request finds its place or its grant. */
let owner = randomUUID();

export const RECIPES = {
  redlock: () =>
    withRedis(async (redis) => {
      const redlock = new Redlock([redis], { retryCount: 50 });
      for (;;) {
        const lock = await redlock.acquire(['job'], LEASE_MS);
        const token = await redis.call('FENCE', 'job', lock.value);
        if (token !== null) await use('redlock', token);
        await lock.release();
      }
    }),

  'LOCK-ACQUIRE': () =>
    withRedis(async (redis) => {
      for (;;) {
        const token = await redis.call('LOCK', 'ACQUIRE', 'job', owner, 'PX', LEASE_MS, 'BLOCK', 0);
        // Even BLOCK 0 ends without the lock if the waiter loses its place.
        if (token === null) continue;
        await use('LOCK-ACQUIRE', token);
        await redis.call('LOCK', 'RELEASE', 'job', owner, 'TOKEN', token);
        owner = randomUUID();
      }
    }),

  async 'lockstep-client'() {
    const { connect } = await import('@lockstep/client');
    const client = await connect({ endpoints: ETCD });
    try {
      const work = ({ token }) => use('lockstep-client', token);
      for (;;) await client.withLock('job', { ttl: LEASE_MS }, work);
    } finally {
      await client.close();
    }
  },
};
