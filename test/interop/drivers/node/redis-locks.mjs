// What the drivers of ioredis and node-redis share.
import { randomUUID } from 'node:crypto';

const IF_OWNER = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return ";
const EXTEND = `${IF_OWNER}redis.call('pexpire', KEYS[1], ARGV[2])`;
export const RELEASE = `${IF_OWNER}redis.call('del', KEYS[1])`;

/** Reads `[MODE/]HOST:PORT,…`. */
export function parse(addresses) {
  const [list, mode] = addresses.split('/').reverse();
  const pairs = list.split(',').map((address) => address.split(':'));
  return { mode, nodes: pairs.map(([host, port]) => ({ host, port: Number(port) })) };
}

/** The recipe of Redis's documentation: SET NX PX, and scripts that look at the owner first. */
export function plainLock(setIfAbsent, evaluate) {
  const owner = randomUUID();
  return {
    acquire: async (key, ms) => (await setIfAbsent(key, owner, Number(ms))) === 'OK',
    extend: async (key, ms) => (await evaluate(EXTEND, key, owner, ms)) === 1,
    release: async (key) => (await evaluate(RELEASE, key, owner)) === 1,
  };
}

export const producer = (set, push) => async (queue, jobs, bytes) => {
  const payload = 'x'.repeat(bytes);
  const calls = Array.from({ length: jobs }, (_, n) => [
    set(`${queue}:${n}`, payload),
    push(queue, `${n}`),
  ]);
  return (await Promise.allSettled(calls.flat())).every(({ reason }) => !reason);
};
