// The Node.js programs of the ordinary day.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as pass } from 'node:timers/promises';
import { connect } from '@lockstep/client';
import { Queue, Worker } from 'bullmq';
import { Redis, ReplyError } from 'ioredis';
import { say } from './driver.mjs';

const RELEASE =
  "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";
const PUSH = "for i = 1, ARGV[1] do end return redis.call('rpush', KEYS[1], 'x')";

const work = () => pass(50);

/** Works under the lock that the copies share. */
async function hold(report, mode = 'exclusive') {
  report('holds', mode);
  await work();
  report('releases', mode);
}

function redisOf({ address, report }, options = {}) {
  const nodes = address.split(',').map((at) => ({ host: '127.0.0.1', port: +at.split(':')[1] }));
  const where = nodes.length > 1 ? { name: 'mymaster', sentinels: nodes } : nodes[0];
  const redis = new Redis({ ...where, ...options }).on('error', () => undefined);
  return redis.on('ready', () => redis.once('close', () => report('disconnect', 'closed')));
}

/**
 * Takes a lock on a new connection, and sends one pipeline that fills a list and releases the lock.
 * `leave` then acts on the socket. The program's usual connection checks that all was applied.
 */
function pipeline({ id, name, report }, redis, { count, loops, leave, readsReplies = true }) {
  return async () => {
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
    if (failure || length !== count) throw failure ?? new Error(`${length} of ${count} items`);
  };
}

function ioredis(program) {
  const { id, name, report } = program;
  const redis = redisOf(program);
  let isShared = false;
  const locking = (acquire, release) => async () => {
    while ((await acquire()) === null) await pass(100);
    await hold(report, isShared ? 'shared' : 'exclusive');
    if ((await release()) !== 1) report('lost-hold', 'the release found no lock');
  };
  let turn = 0;
  const mode = () => {
    isShared = ++turn % 5 !== 0;
    return isShared ? ['SHARED'] : [];
  };
  return {
    INCR: () => redis.incr(name),
    'SET-NX': locking(
      () => redis.set(name, id, 'EX', 30, 'NX'),
      () => redis.eval(RELEASE, 1, name, id),
    ),
    pipeline: pipeline(program, redis, { count: 50, loops: 40_000 }),
    'half-close': pipeline(program, redis, { count: 1000, leave: (socket) => socket.end() }),
    'send-and-exit': pipeline(program, redis, {
      count: 3,
      leave: (socket) => socket.destroySoon(),
      readsReplies: false,
    }),
    'LOCK-SHARED': locking(
      () => redis.call('LOCK', 'ACQUIRE', name, id, 'EX', 30, 'BLOCK', 5000, ...mode()),
      () => redis.call('LOCK', 'RELEASE', name, id),
    ),
  }[program.recipe];
}

function BullMQ(program) {
  const { name, report } = program;
  // A worker refuses a connection without this option.
  const connection = redisOf(program, { maxRetriesPerRequest: null });
  const run = (job) => {
    report('started', job.id);
    return work();
  };
  new Worker(name, run, { connection })
    .on('completed', (job) => report('finished', job.id))
    .on('failed', (job, error) => report('failed', `${job?.id} ${error}`))
    .on('error', (error) => report('error', error));
  const queue = new Queue(name, { connection }).on('error', (error) => report('error', error));
  return async () => report('added', (await queue.add('job', {}, { jobId: randomUUID() })).id);
}

async function lockstepClient({ id, recipe, address, name, report }) {
  const client = await connect({ endpoints: address.split(',') });
  if (recipe === 'withLock') return () => client.withLock(name, {}, () => hold(report));
  const lead = async ({ signal }) => {
    await once(signal, 'abort');
    report('lost-hold', signal.reason);
  };
  client.lead(name, { value: id }, lead).catch((error) => report('error', error));
  return async () => {
    while ((await client.leader(name)) === null) await pass(100);
  };
}

const programs = (library) => async (id, recipe, address, name) => {
  const report = (kind, text) => say(id, 'saw', kind, text);
  const step = await library({ id, recipe, address, name, report });
  return { step, resume: step };
};

export const RECIPES = {
  ioredis: programs(ioredis),
  BullMQ: programs(BullMQ),
  'lockstep-client': programs(lockstepClient),
};
