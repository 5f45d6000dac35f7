// ioredis. ../libraries.ts describes the calls.
import { randomUUID } from 'node:crypto';
import { setTimeout as pass } from 'node:timers/promises';
import { Cluster, Redis, ReplyError } from 'ioredis';
import { LIMIT_MS, SILENT_LIMIT_MS, steps } from './driver.mjs';
import { parse, plainLock, producer, RELEASE } from './redis-locks.mjs';

const PUSH = "for i = 1, ARGV[1] do end return redis.call('rpush', KEYS[1], 'x')";

export function connect(addresses, report, options = {}) {
  const { mode, nodes } = parse(addresses);
  const role = mode === 'replica' ? 'slave' : 'master';
  const where = mode === undefined ? nodes[0] : { name: 'mymaster', sentinels: nodes, role };
  const limits = LIMIT_MS && { commandTimeout: SILENT_LIMIT_MS, sentinelCommandTimeout: LIMIT_MS };
  const redis =
    mode === 'cluster' ? new Cluster(nodes) : new Redis({ ...where, ...limits, ...options });
  redis.on('error', () => undefined);
  return redis.on('ready', () => redis.once('close', () => report('disconnect', 'closed')));
}

function setIfAbsent(redis) {
  return {
    ...plainLock(
      (key, owner, ms) => redis.set(key, owner, 'PX', ms, 'NX'),
      (script, ...words) => redis.eval(script, 1, ...words),
    ),
    produce: producer(redis.set.bind(redis), redis.rpush.bind(redis)),
    read: (key) => redis.get(key),
    /** Whether it is connected to the replica with this port. */
    uses: (port) => redis.ping().then(() => redis.stream.remotePort === Number(port)),
    close: () => redis.disconnect(),
  };
}

/** Lockstep's own commands. The owner outlasts a lost connection, and so finds its place or its grant. */
function lock(redis, { report }) {
  let [owner, token] = [randomUUID(), null];
  return {
    async acquire(key, ms, mode) {
      const words = ['PX', ms, 'BLOCK', 5000, ...(mode === 'shared' ? ['SHARED'] : [])];
      token = await redis.call('LOCK', 'ACQUIRE', key, owner, ...words);
      return token !== null;
    },
    token: () => report('token', token),
    async release(key) {
      const count = await redis.call('LOCK', 'RELEASE', key, owner, 'TOKEN', token);
      owner = randomUUID();
      return count === 1;
    },
  };
}

/**
 * Takes a lock on a new connection, and sends one pipeline that fills a list and releases the lock.
 * `leave` then acts on the socket. The program's usual connection checks that all was applied.
 */
function pipeline(redis, { id, name, report }, { count, loops, leave, readsReplies = true }) {
  return steps(async () => {
    const [lock, list] = [`${name}:${randomUUID()}`, `${name}:${randomUUID()}`];
    const own = redis.duplicate({ retryStrategy: null, commandTimeout: 60_000 });
    own.on('error', () => undefined);
    let failure;
    try {
      await own.multi().set(lock, id, 'EX', 600, 'NX').rpush(list, 'old').exec();
      own.stream.cork();
      const replies = [
        own.del(list),
        ...Array.from({ length: count }, () =>
          loops ? own.eval(PUSH, 1, list, loops) : own.rpush(list, 'x'),
        ),
        own.eval(RELEASE, 1, lock, id),
      ];
      own.stream.uncork();
      leave?.(own.stream);
      failure = (await Promise.allSettled(replies)).find(({ reason }) => reason)?.reason;
    } finally {
      own.disconnect();
    }
    if (!readsReplies) failure = undefined;
    // After a broken connection, the program knows that it has to release again.
    if (failure && !(failure instanceof ReplyError)) throw failure;
    for (let tries = 0; await redis.exists(lock); tries++) {
      if (tries === 150) return report('left-taken', failure ?? 'the release was not applied');
      await pass(100);
    }
    const length = await redis.llen(list);
    await redis.del(list);
    if (failure) throw failure;
    if (length !== count) report('wrong-data', `the list has ${length} of ${count} items`);
  });
}

const recipe = (open, options) => (addresses, client) =>
  open(connect(addresses, client.report, options), client);
const pipelined = (settings) => recipe((redis, client) => pipeline(redis, client, settings));

export const RECIPES = {
  'SET-NX': recipe(setIfAbsent),
  // It needs the second limit because it asks the next Sentinel at each reconnect, which may be frozen too.
  socketTimeout: recipe(setIfAbsent, { socketTimeout: 3000, sentinelCommandTimeout: 3000 }),
  LOCK: recipe(lock),
  INCR: recipe((redis, { name }) => steps(() => redis.incr(name))),
  pipeline: pipelined({ count: 50, loops: 40_000 }),
  'half-close': pipelined({ count: 1000, leave: (socket) => socket.end() }),
  'send-and-exit': pipelined({
    count: 3,
    leave: (socket) => socket.destroySoon(),
    readsReplies: false,
  }),
};
