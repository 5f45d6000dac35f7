// @module-tag search

// A pipeline loses only its end, also after its library has reconnected and retried.
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { pass } from '../support/until.ts';
import { Clients, type Worker } from './drivers/libraries.ts';

const WORKERS: Worker[] = [
  { library: 'ioredis', recipe: 'SET-NX' },
  { library: 'node-redis', recipe: 'SET-NX' },
  { library: 'go-redis', recipe: 'go-redis' },
  { library: 'redis-py', recipe: 'Lock' },
  { library: 'Lettuce', recipe: 'SET-NX' },
];

/** Jobs, and the bytes of each payload. */
const SHAPES = ['1 10', '3 1200000', '3 100000', '2000 100'];
/** Longer than the request timeout, and short enough for a retry to succeed. */
const OUTAGE_MS = 10_000;

it.runIf(isLong).each([
  ['without', false],
  ['with', true],
])(
  'queues no job without its payload in an outage, %s Sentinel',
  { timeout: 180_000 },
  async (_, hasSentinel) => {
    const ports = await freePorts(3);
    const env = (name) => ({ LOCKSTEP_LISTEN_REDIS_SENTINEL: `127.0.0.1:${ports[name[1] - 1]}` });
    const cluster = await Cluster.start(3, [], hasSentinel ? { env } : {});
    const ended = new AbortController();
    onTestFinished(() => {
      ended.abort();
      return cluster.stop();
    });
    const clients = new Clients(ended.signal, WORKERS);
    const member = await cluster.follower();
    const others = cluster.members.filter((other) => other !== member);
    const producers = await Promise.all(
      WORKERS.flatMap((worker) =>
        SHAPES.map(async (shape) => {
          const caller = await clients.open(worker, `127.0.0.1:${member.ports.redis}`, '-');
          expect(await caller.ask(`produce warm-up 1 1`)).toBe(true);
          return { queue: `${worker.library}-${shape.replace(' ', 'x')}`, shape, caller };
        }),
      ),
    );

    for (const other of others) other.signal('SIGSTOP');
    const calls = producers.map(({ queue, shape, caller }) =>
      caller.ask(`produce ${queue} ${shape}`).catch(() => false),
    );
    await pass(OUTAGE_MS);
    for (const other of others) other.signal('SIGCONT');
    const succeeded = await Promise.all(calls);
    await cluster.allHealthy();

    const redis = await Redis.open(member.ports.redis);
    onTestFinished(() => redis.close());
    for (const [i, { queue, shape }] of producers.entries()) {
      const jobs = [...new Set((await redis.call('LRANGE', queue, 0, -1)) as string[])];
      const payloads =
        jobs.length && (await redis.call('EXISTS', ...jobs.map((n) => `${queue}:${n}`)));
      expect.soft(payloads, `payloads of ${queue}`).toBe(jobs.length);
      const wanted = succeeded[i] ? Number.parseInt(shape, 10) : jobs.length;
      const beginning = Array.from({ length: wanted }, (_, n) => `${n}`);
      expect.soft(new Set(jobs), `jobs of ${queue}`).toEqual(new Set(beginning));
    }
  },
);
