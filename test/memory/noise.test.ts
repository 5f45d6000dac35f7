// @module-tag search

import { execFile, execFileSync } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, MAIN } from '../support/cluster.ts';
import { Etcd, type Watch } from '../support/etcd.ts';
import { reportFigure } from '../support/figures.ts';
import { Redis, RedisError } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { testsWith } from '../support/tools.ts';
import { pass, until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const MEBIBYTE = 1024 * 1024;
const NOISE_MS = 1000 * Number(process.env.LOCKSTEP_NOISE_SECONDS ?? 300);
/** The memory of the first part is warming up: caches fill, the heap finds its size. */
const WARM_MS = NOISE_MS / 5;
/** In MiB: more than that beyond what a member held when warm is a leak. */
const GROWTH_MAX = 64;
const WRITES_PER_SECOND = 20_000;
const TTL_KEYS = 100_000;
const KEPT_REVISIONS = 1000;
const PINNED = 200;
const RECONNECTS = 100;
const BATCH = 200;

/** Redis writes at a steady rate on one connection to each member. */
class Noise {
  readonly #clients: Redis[];
  #stopping = false;
  #done: Promise<void>[] = [];
  writes = 0;
  failures = 0;

  private constructor(clients: Redis[]) {
    this.#clients = clients;
  }

  static async start(cluster: Cluster): Promise<Noise> {
    const open = cluster.members.map(({ ports }) => Redis.open(ports.redis));
    const noise = new Noise(await Promise.all(open));
    const startedAt = performance.now();
    noise.#done = noise.#clients.map((client, i) => noise.#run(client, i, startedAt));
    // Whoever stops it is told.
    for (const run of noise.#done) run.catch(() => undefined);
    return noise;
  }

  async #run(client: Redis, member: number, startedAt: number): Promise<void> {
    const rate = WRITES_PER_SECOND / this.#clients.length / 1000;
    for (let sent = 0; !this.#stopping;) {
      if (sent > (performance.now() - startedAt) * rate) {
        await pass(5);
        continue;
      }
      const commands = Array.from({ length: BATCH }, () => {
        sent++;
        const key = `noise:${member}:${sent % 10_000}`;
        return sent % 10 === 0 ? ['INCR', `count:${member}`] : ['SET', key, `${sent}`];
      });
      const replies = await Promise.all(client.pipeline(commands));
      this.writes += replies.length;
      this.failures += replies.filter((reply) => reply instanceof RedisError).length;
    }
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(this.#done);
    for (const client of this.#clients) client.close();
  }
}

/** The heap breathes: the least that a member held over a while is what it needs. */
const least = (before: readonly number[] | undefined, sizes: readonly number[]): number[] =>
  sizes.map((size, i) => Math.min(size, before?.[i] ?? size));

describe.runIf(isLong)('other protocols under the noise of Redis', () => {
  let cluster: Cluster;
  let etcd: Etcd;
  beforeAll(async () => {
    cluster = await Cluster.start(3);
    etcd = new Etcd((await cluster.follower()).ports.etcd);
  });
  afterAll(async () => {
    etcd?.close();
    await cluster?.stop();
  });

  const resident = async (): Promise<number[]> =>
    Promise.all(
      cluster.members.map(async (member) => {
        const answer = await fetch(`http://127.0.0.1:${member.ports.admin}/metrics`);
        const value = /^process_resident_memory_bytes (\S+)$/m.exec(await answer.text())?.[1];
        return Number(value) / MEBIBYTE;
      }),
    );

  const fillTtlKeys = async (): Promise<void> => {
    const client = await Redis.open((await cluster.leader()).ports.redis);
    for (let batch = 0; batch < TTL_KEYS / 1000; batch++) {
      const commands = Array.from({ length: 1000 }, (_, i) => {
        const key = batch * 1000 + i;
        // They go away all through the run, each with a deadline of its own.
        return ['SET', `ttl:${key}`, 'x', 'PX', 1000 + Math.floor((key / TTL_KEYS) * NOISE_MS)];
      });
      await Promise.all(client.pipeline(commands));
    }
    client.close();
  };

  /** Lists a prefix in pages of one pinned revision, as a client with many keys does. */
  const pinnedList = async (revision: number, pauseMs: number): Promise<string[]> => {
    const found: string[] = [];
    let key = Buffer.from('pinned/');
    const rangeEnd = Buffer.from('pinned0');
    for (;;) {
      const page = await etcd.range({ key, rangeEnd, revision, limit: 20 });
      for (const kv of page.kvs) found.push(`${kv.key}=${kv.value}`);
      if (!page.more) return found;
      key = Buffer.concat([page.kvs.at(-1)!.key, Buffer.alloc(1)]);
      await pass(pauseMs);
    }
  };

  /** Time in ms until a progress request tells of the latest revision. */
  const progress = async (watch: Watch): Promise<number> => {
    const latest = Number((await etcd.put('watched/other', 'x')).header?.revision);
    const askedAt = performance.now();
    for (;;) {
      const seen = watch.responses.length;
      watch.requestProgress();
      await until(() => watch.responses.length > seen, 30_000);
      const revision = Number(watch.responses.at(-1)?.header?.revision);
      if (revision >= latest) return performance.now() - askedAt;
    }
  };

  /** One session at each member in turn; returns how often a member turned it away. */
  const reconnects = async (): Promise<number> => {
    let session = await ZooKeeper.attach(cluster.members[0]!.ports.zookeeper, 30_000);
    const { sessionId } = session;
    let refused = 0;
    for (let i = 1; i <= RECONNECTS; i++) {
      const { zookeeper } = cluster.members[i % 3]!.ports;
      // A member that a busy machine has kept from the others drops its clients: they come back.
      const ask = async <T>(request: () => Promise<T>): Promise<T> => {
        for (;;) {
          try {
            return await request();
          } catch (error) {
            if (!session.closed) throw error;
            session = await ZooKeeper.attach(zookeeper, 30_000, session, 60_000);
          }
        }
      };
      await ask(() => session.call(Op.create, body.create(`/noise-${i}`, '')));
      session.close();
      try {
        session = await ZooKeeper.open(zookeeper, 30_000, session);
      } catch {
        refused++;
      }
      expect(await ask(() => session.get(`/noise-${i}`))).toBeDefined();
      expect(session.sessionId).toBe(sessionId);
      await pass((NOISE_MS * 0.6) / RECONNECTS);
    }
    session.close();
    return refused;
  };

  /** Asks while the other protocols have their kinds of leases: a session, a lock, keys with a time. */
  const expectOnlyLease = async (lease: bigint): Promise<void> => {
    const { ports } = cluster.members[1]!;
    const redis = await Redis.open(ports.redis);
    expect(await redis.call('SET', 'ttl:lasting', 'x', 'EX', 3600)).toBe('OK');
    expect(await redis.call('LOCK', 'ACQUIRE', 'bound', 'me', 'SESSION')).toBeTypeOf('number');
    const session = await ZooKeeper.attach(ports.zookeeper, 30_000);
    const args = ['--endpoints', `127.0.0.1:${ports.etcd}`, 'lease', 'list'];
    const { stdout } = await promisify(execFile)('etcdctl', args);
    expect(stdout).toBe(`found 1 leases\n${lease.toString(16).padStart(16, '0')}\n`);
    session.close();
    redis.close();
  };

  /** With the pinned keys as much history as is kept; gives its oldest revision. */
  const fillHistory = async (): Promise<number> => {
    const { header } = await etcd.put('history', 'x');
    const length = KEPT_REVISIONS - PINNED - 1;
    await Promise.all(Array.from({ length }, () => etcd.put('history', 'x')));
    return Number(header?.revision);
  };

  const isCompacted = (revision: number): Promise<boolean> =>
    etcd.range({ key: Buffer.from('history'), revision }).then(
      () => false,
      (error: Error) => error.message.includes('required revision has been compacted'),
    );

  it(
    'a pinned list, a watcher, sessions and leases go on, and memory stays flat',
    async () => {
      const address = `127.0.0.1:${cluster.members[0]!.ports.admin}`;
      const args = ['--admin', address, 'etcd-auto-compaction-revisions', `${KEPT_REVISIONS}`];
      execFileSync(process.execPath, [MAIN, 'option', ...args]);
      const oldest = await fillHistory();
      let pinned = 0;
      for (let i = 0; i < PINNED; i++) {
        const name = String(i).padStart(4, '0');
        pinned = Number((await etcd.put(`pinned/${name}`, 'first')).header?.revision);
      }
      await etcd.put('pinned/0199', 'second');
      expect(await isCompacted(oldest)).toBe(false);
      const watch = etcd.watch({ key: Buffer.from('watched/key') });
      await until(() => watch.created, 60_000);
      const lease = await etcd.grant(600);
      await fillTtlKeys();
      const noise = await Noise.start(cluster);
      const startedAt = performance.now();

      await pass(2000);
      const others = Promise.all([
        pinnedList(pinned, (NOISE_MS * 0.6) / (PINNED / 20)),
        reconnects(),
        testsWith('etcdctl') && expectOnlyLease(lease),
      ]);
      others.catch(() => undefined);
      const delays: number[] = [];
      let [warm, sizes]: (number[] | undefined)[] = [];
      let puts = 0;
      for (let ms = 0; ms < NOISE_MS; ms = performance.now() - startedAt) {
        await etcd.put('watched/key', `${++puts}`);
        delays.push(await progress(watch));
        if (ms > WARM_MS && (ms < 2 * WARM_MS || warm === undefined)) {
          warm = least(warm, await resident());
        }
        if (ms > NOISE_MS - WARM_MS) sizes = least(sizes, await resident());
        await pass(NOISE_MS / 200);
      }
      const [rows, refused] = await others;
      expect(await isCompacted(oldest)).toBe(true);
      await noise.stop();
      const rate = (noise.writes / (performance.now() - startedAt)) * 1000;

      const sorted = delays.sort((a, b) => a - b);
      const mebibytes = (sizes: readonly number[] = []) =>
        sizes.map((size) => size.toFixed(0)).join(', ');
      const most = (warm ?? []).map((size) => size + GROWTH_MAX);
      // A busy machine leaves work behind that takes memory until it is done; what leaks stays.
      await until(
        async () => {
          await etcd.put('watched/other', 'x');
          sizes = least(sizes, await resident());
          return sizes.every((size, i) => size < most[i]!);
        },
        90_000,
        () => `memory is ${mebibytes(sizes)} MiB, warm it was ${mebibytes(warm)} MiB`,
      );
      console.log(
        `${noise.writes} Redis writes, ${rate.toFixed(0)}/s; progress within ` +
          `${sorted.at(-1)?.toFixed(0)} ms (median ${sorted[sorted.length >> 1]?.toFixed(0)}); ` +
          `memory ${mebibytes(sizes)} MiB, warm it was ${mebibytes(warm)} MiB`,
      );
      expect(refused).toBe(0);
      // An election on a busy machine may cost some.
      expect(noise.failures).toBeLessThan(noise.writes / 100);
      // What others wrote in between moved the revision far beyond what is kept of etcd's.
      expect(noise.writes).toBeGreaterThan(10 * KEPT_REVISIONS);
      expect(rows).toEqual(
        Array.from({ length: PINNED }, (_, i) => `pinned/${String(i).padStart(4, '0')}=first`),
      );
      expect(watch.canceled).toBeUndefined();
      expect(watch.events).toBe(puts);
      // The writers are paced at the rate, so the last batches leave them just short of it.
      reportFigure(
        'Redis load beside etcd: writes short of the rate, %',
        100 * (1 - rate / WRITES_PER_SECOND),
      );
      reportFigure('Redis load beside etcd: watch progress, ms', sorted.at(-1));
      watch.close();
    },
    NOISE_MS + 300_000,
  );
});
