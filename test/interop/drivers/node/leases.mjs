// Redis locks that are tried once, for a given time. ../../redis/lock-client.ts describes the calls.
import { randomUUID } from 'node:crypto';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { Mutex } from 'redis-semaphore';
import Redlock4 from 'redlock';
import Redlock5, { ExecutionError } from 'redlock-5';

const held = new Map();

/** The recipe of Redis' documentation: SET NX PX, and scripts that look at the owner first. */
const owner = randomUUID();
const IF_OWNER = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return ";
const EXTEND = `${IF_OWNER}redis.call('pexpire', KEYS[1], ARGV[2])`;
const RELEASE = `${IF_OWNER}redis.call('del', KEYS[1])`;

const libraries = {
  ioredis(address) {
    const redis = new Redis(`redis://${address}`);
    return {
      acquire: async (name, ms) => (await redis.set(name, owner, 'PX', ms, 'NX')) === 'OK',
      extend: async (name, ms) => (await redis.eval(EXTEND, 1, name, owner, ms)) === 1,
      release: async (name) => (await redis.eval(RELEASE, 1, name, owner)) === 1,
    };
  },
  async 'node-redis'(address) {
    const redis = createClient({ url: `redis://${address}` });
    redis.on('error', () => undefined);
    await redis.connect();
    const run = (script, name, ...words) =>
      redis.eval(script, { keys: [name], arguments: [owner, ...words.map(String)] });
    const lease = (ms) => ({ condition: 'NX', expiration: { type: 'PX', value: ms } });
    return {
      acquire: async (name, ms) => (await redis.set(name, owner, lease(ms))) === 'OK',
      extend: async (name, ms) => (await run(EXTEND, name, ms)) === 1,
      release: async (name) => (await run(RELEASE, name)) === 1,
    };
  },
  redlock(address) {
    const redlock = new Redlock4([new Redis(`redis://${address}`)], { retryCount: 0 });
    return {
      acquire: async (name, ms) => held.set(name, await redlock.lock(name, ms)),
      extend: async (name, ms) => held.set(name, await held.get(name).extend(ms)),
      release: async (name) =>
        held
          .get(name)
          .unlock()
          .then(() => true),
    };
  },
  'redlock-5'(address) {
    const redlock = new Redlock5([new Redis(`redis://${address}`)], { retryCount: 0 });
    return {
      acquire: async (name, ms) => held.set(name, await redlock.acquire([name], ms)),
      extend: async (name, ms) => held.set(name, await held.get(name).extend(ms)),
      release: async (name) => held.get(name).release(),
    };
  },
  'redis-semaphore'(address) {
    const redis = new Redis(`redis://${address}`);
    const options = (ms) => ({ lockTimeout: ms, refreshInterval: 0, acquireAttemptsLimit: 1 });
    return {
      async acquire(name, ms) {
        held.set(name, new Mutex(redis, name, options(ms)));
        return held.get(name).tryAcquire();
      },
      // It extends by itself, when it is told to, by the time it was taken for.
      extend: async (name, ms) => {
        const { identifier } = held.get(name);
        const lock = new Mutex(redis, name, {
          ...options(ms),
          identifier,
          acquiredExternally: true,
        });
        return lock.tryAcquire();
      },
      release: (name) =>
        held
          .get(name)
          .release()
          .then(() => true),
    };
  },
};

function refused(failure) {
  if (failure instanceof Redlock4.LockError || failure instanceof ExecutionError) return false;
  throw failure;
}

const recipe = (open) => async (address) => {
  const locks = await open(address);
  const call = (name) => (lock, ms) => locks[name](lock, Number(ms)).then(Boolean, refused);
  return { acquire: call('acquire'), extend: call('extend'), release: call('release') };
};

export const RECIPES = Object.fromEntries(
  Object.entries(libraries).map(([name, open]) => [name, recipe(open)]),
);
