// The Node.js contenders for the lock `job`, named by the arguments. See ../fleet.ts.
import { randomUUID } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { Redis } from 'ioredis';
import Redlock from 'redlock-5';

const { ETCD, REDIS, RESOURCE } = process.env;
const LEASE_MS = Number(process.env.LEASE_MS);

async function withRedis(work) {
  const members = REDIS.split(',');
  const address = members[Math.floor(Math.random() * members.length)];
  const redis = new Redis(`redis://${address}`, { retryStrategy: null });
  redis.on('error', () => {});
  await work(redis).finally(() => redis.disconnect());
}

/** Kept over a lost connection, so that the next request finds its place or its grant. */
let owner = randomUUID();

const RECIPES = {
  redlock: (use) =>
    withRedis(async (redis) => {
      const redlock = new Redlock([redis], { retryCount: 50 });
      for (;;) {
        const lock = await redlock.acquire(['job'], LEASE_MS);
        const token = await redis.call('FENCE', 'job', lock.value);
        if (token !== null) await use(token);
        await lock.release();
      }
    }),

  'LOCK-ACQUIRE': (use) =>
    withRedis(async (redis) => {
      for (;;) {
        const token = await redis.call('LOCK', 'ACQUIRE', 'job', owner, 'PX', LEASE_MS, 'BLOCK', 0);
        // Even BLOCK 0 ends without the lock if the waiter loses its place.
        if (token === null) continue;
        await use(token);
        await redis.call('LOCK', 'RELEASE', 'job', owner, 'TOKEN', token);
        owner = randomUUID();
      }
    }),

  async 'lockstep-client'(use) {
    const { connect } = await import('@lockstep/client');
    const client = await connect({ endpoints: ETCD });
    try {
      for (;;) await client.withLock('job', { ttl: LEASE_MS }, ({ token }) => use(token));
    } finally {
      await client.close();
    }
  },
};

async function contend(client) {
  async function use(token) {
    for (const step of ['read', 'write']) {
      await (await fetch(`http://${RESOURCE}/${step}?client=${client}&token=${token}`)).text();
    }
  }
  for (;;) {
    await RECIPES[client](use).catch((error) => console.error(client, String(error)));
    await setTimeout(500);
  }
}

await Promise.all(process.argv.slice(2).map(contend));
