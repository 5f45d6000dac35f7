// Redis locks that are tried once, for a given time. ../../redis/lock-client.ts describes the calls.
import { Redis } from 'ioredis';
import { Mutex } from 'redis-semaphore';
import Redlock4 from 'redlock';
import Redlock5, { ExecutionError } from 'redlock-5';

const held = new Map();

const libraries = {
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
  'redlock-5'(address, { report }) {
    const redis = new Redis(`redis://${address}`).on('error', () => undefined);
    const redlock = new Redlock5([redis], { retryCount: 0 });
    return {
      async token(name) {
        const token = await redis.call('FENCE', name, held.get(name).value);
        if (token !== null) report('token', token);
      },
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

const recipe = (open) => (address, client) => {
  const locks = open(address, client);
  const call = (name) => (lock, ms) => locks[name](lock, Number(ms)).then(Boolean, refused);
  return { ...locks, acquire: call('acquire'), extend: call('extend'), release: call('release') };
};

export const RECIPES = Object.fromEntries(
  Object.entries(libraries).map(([name, open]) => [name, recipe(open)]),
);
