// @module-tag search

// The libraries' scripts whose work grows with use, at 20,000 items and with the default budget.
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { JVM_FLAGS } from '../support/java.ts';
import { isLong } from '../support/rounds.ts';
import { REDISSON } from './redis/lock-client.ts';

const ITEMS = 20_000;
const GROWING = fileURLToPath(new URL('./redis/locks/redisson/Growing.java', import.meta.url));

describe.runIf(isLong)('at 20,000 items', { timeout: 600_000 }, () => {
  let cluster: Cluster;
  let leader: Member;
  let connection: Redis;
  let term: number;

  beforeAll(async () => {
    cluster = await Cluster.start(3);
    leader = await cluster.leader();
    term = (await leader.status())!.self.term;
    connection = new Redis(leader.ports.redis, { maxRetriesPerRequest: null });
  });

  afterAll(async () => {
    connection.disconnect();
    await cluster.stop();
  });

  /** Other states than `wait` are set up directly, because running the jobs takes long. */
  async function fullQueue(name: string, state = 'wait'): Promise<Queue> {
    const queue = new Queue(name, { connection });
    for (let at = 0; at < ITEMS; at += 1000) {
      const jobs = await queue.addBulk(Array(1000).fill({ name: 'job', data: { at } }));
      if (state !== 'completed') continue;
      await connection.zadd(queue.toKey(state), ...jobs.flatMap(({ id }) => [id!, id!]));
    }
    if (state === 'completed') await connection.del(queue.toKey('wait'));
    if (state === 'active') await connection.rename(queue.toKey('wait'), queue.toKey(state));
    return queue;
  }

  function workerOf({ name }: Queue, options: object): Worker {
    const worker = new Worker(name, null, { connection, lockDuration: 600_000, ...options });
    onTestFinished(() => worker.close(true));
    return worker;
  }

  it('BullMQ requeues stalled jobs, lists them, and drains the queue', async () => {
    const queue = await fullQueue('stalled', 'active');
    const worker = workerOf(queue, { stalledInterval: 1000 });
    await new Promise((resolve, reject) => {
      void worker.once('stalled', resolve).on('error', reject).startStalledCheckTimer();
    });
    expect(await queue.getWaitingCount()).toBe(ITEMS);
    expect((await queue.getWaiting()).length).toBe(ITEMS);
    await queue.drain();
    expect(await queue.count()).toBe(0);
  });

  it('BullMQ cleans a queue', async () => {
    const queue = await fullQueue('cleaned');
    expect((await queue.clean(0, 0, 'wait')).length).toBe(ITEMS);
  });

  it('BullMQ completes a job after removeOnComplete is turned on', async () => {
    const queue = await fullQueue('kept', 'completed');
    await queue.add('last', {}, { removeOnComplete: 10 });
    const job = await workerOf(queue, {}).getNextJob('token');
    await job!.moveToCompleted('done', 'token', false);
    expect(await queue.getCompletedCount()).toBe(10);
  });

  it("Redisson's objects work", async () => {
    const program = [GROWING, `127.0.0.1:${leader.ports.redis}`, String(ITEMS)];
    const words = [...JVM_FLAGS, '-cp', `${REDISSON}/*`, ...program];
    const { stdout } = await promisify(execFile)('java', words, { timeout: 550_000 });
    expect(stdout.match(/^ok /gm), stdout).toHaveLength(7);
  });

  it('none of this has caused an election', async () => {
    expect((await leader.status())!.self, leader.output).toMatchObject({ role: 'leader', term });
  });
});
