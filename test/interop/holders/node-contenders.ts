// The Node.js contenders, which run in the check's own process.
import { randomUUID } from 'node:crypto';
import { connect, type Hold } from '@lockstep/client';
import { Redis } from 'ioredis';
import { LEASE_MS, LIMIT_MS, type Open } from './contender.ts';

const ifOwner = (call: string): string =>
  `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call(${call}) end return 0`;
const EXTEND = ifOwner("'pexpire', KEYS[1], ARGV[2]");
const RELEASE = ifOwner("'del', KEYS[1]");

export const ioredis =
  (signal: AbortSignal, limitMs: number): Open =>
  async (addresses) => {
    const nodes = addresses.map((at) => ({ host: '127.0.0.1', port: Number(at.split(':')[1]) }));
    const redis = new Redis({
      ...(nodes.length > 1 ? { name: 'mymaster', sentinels: nodes } : nodes[0]),
      commandTimeout: limitMs,
      sentinelCommandTimeout: LIMIT_MS,
    }).on('error', () => undefined);
    signal.addEventListener('abort', () => redis.disconnect());
    const owner = randomUUID();
    return {
      async acquire(name) {
        if ((await redis.set(name, owner, 'PX', LEASE_MS, 'NX')) === 'OK') return;
        // An attempt whose reply was lost may have taken the lock.
        if ((await redis.eval(EXTEND, 1, name, owner, LEASE_MS)) !== 1) throw new Error('taken');
      },
      release: (name) => redis.eval(RELEASE, 1, name, owner),
    };
  };

export const lockstepClient =
  (signal: AbortSignal): Open =>
  async (addresses) => {
    // The client gives the first member a third of its timeout.
    const client = await connect({ endpoints: [...addresses], timeout: 3 * LIMIT_MS });
    signal.addEventListener('abort', () => void client.close());
    let hold: Hold;
    return {
      async acquire(name) {
        hold = await client.lock(name, { ttl: LEASE_MS, wait: LIMIT_MS });
      },
      release: () => hold.release(),
    };
  };
