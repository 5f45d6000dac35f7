// @module-tag release
// @module-tag long

// A pipeline loses only its end, also after its library has reconnected and retried.
//
// A producer opens with `PORT`. `produce QUEUE JOBS BYTES` sends `SET QUEUE:N payload` and
// `RPUSH QUEUE N` for each job, without waiting. It answers `no` if any command has failed.
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { pass } from '../support/until.ts';
import { Drivers } from './drivers/driver.ts';
import { IN_GO, IN_NODE, inJava, inPython, jars } from './drivers/runners.ts';

const LIBRARIES = [
  ['ioredis', IN_NODE, 'producer ioredis'],
  ['node-redis', IN_NODE, 'producer node-redis'],
  ['go-redis', IN_GO, 'producer go-redis'],
  ['redis-py', inPython('redis-py'), 'producer redis-py'],
  ['Lettuce', inJava(['LettuceProducer'], [jars('java-locks')]), 'LettuceProducer'],
] as const;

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
    const drivers = new Drivers(ended.signal);
    const member = await cluster.follower();
    const others = cluster.members.filter((other) => other !== member);
    const producers = await Promise.all(
      LIBRARIES.flatMap(([name, { command }, recipe]) =>
        SHAPES.map(async (shape) => {
          const caller = await drivers.shared(command).open(`${recipe} ${member.ports.redis}`);
          expect(await caller.ask(`produce warm-up 1 1`)).toBe(true);
          return { queue: `${name}-${shape.replace(' ', 'x')}`, shape, caller };
        }),
      ),
    );

    for (const other of others) other.signal('SIGSTOP');
    const calls = producers.map(({ queue, shape, caller }) =>
      caller.ask(`produce ${queue} ${shape}`),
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
