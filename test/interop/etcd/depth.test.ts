// @module-tag release

import { readFileSync } from 'node:fs';
import type { ClientDuplexStream } from '@grpc/grpc-js';
import { etcdApi } from '@lockstep/adapter-etcd';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  type LeaseKeepAliveRequest,
  type LeaseKeepAliveResponse,
  WatchCreateRequest,
  WatchRequest,
} from '../../../packages/adapter-etcd/src/gen/rpc.ts';
import { Cluster, type Member } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { reportFigure } from '../../support/figures.ts';
import { isLong, rounds } from '../../support/rounds.ts';
import { pass, until } from '../../support/until.ts';

/**
 * Many at once: waiters on one lock, watchers, leases kept alive. With LOCKSTEP_LONG=1 as many as the
 * figures are promised for, which it prints and holds; otherwise fewer, and only what they are told
 * counts. LOCKSTEP_SECONDS shortens what takes its time.
 */

const SECONDS = Number(process.env.LOCKSTEP_SECONDS ?? 600);
const EMPTY = new Uint8Array(0);
const { LOCK, LEASE, WATCH } = etcdApi;

function percentile(values: readonly number[], part: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * part))] ?? Number.NaN;
}

/** Runs `act` for 0 … count - 1, `width` of them at a time. */
async function each(count: number, width: number, act: (at: number) => Promise<void>) {
  let next = 0;
  const worker = async () => {
    while (next < count) await act(next++);
  };
  await Promise.all(Array.from({ length: width }, worker));
}

/** Seconds of processor time that a member has used. */
function cpuSeconds(member: Member): number {
  const fields = readFileSync(`/proc/${member.pid}/stat`, 'utf8').split(') ')[1]!.split(' ');
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

/** How much of a core each member took since `before`, which was so many seconds ago. */
const coresOf = (
  members: readonly Member[],
  before: readonly number[],
  seconds: number,
): number[] => members.map((member, at) => (cpuSeconds(member) - before[at]!) / seconds);

const show = (cores: readonly number[]): string =>
  `${cores.map((core) => core.toFixed(2)).join(', ')} cores`;

describe('many at once', () => {
  let cluster: Cluster;
  let member: Member;
  let etcd: Etcd;

  beforeAll(async () => {
    cluster = await Cluster.start();
    member = await cluster.follower();
    etcd = new Etcd(member.ports.etcd);
  });
  afterAll(async () => {
    etcd?.close();
    await cluster?.stop();
  });

  it('waiters on one lock: a holder that goes wakes one, in less than two commits', async () => {
    const WAITERS = rounds(100, 1000);
    const HAND_OVERS = rounds(20, 200);
    const woken: bigint[] = [];
    let wokenAt: number | undefined;
    let wake: () => void = () => undefined;
    const base = 1_000_000n;
    await each(WAITERS, 50, async (at) => {
      await etcd.call(LEASE.grant, { ID: base + BigInt(at), TTL: 3600 });
    });
    for (let at = 0; at < WAITERS; at++) {
      const lease = base + BigInt(at);
      void etcd.call(LOCK.lock, { name: Buffer.from('deep'), lease }, 3_600_000).then(
        ({ header }) => {
          woken.push(lease);
          wokenAt = header?.revision;
          wake();
        },
        () => undefined,
      );
    }
    const queued = async () => Number((await etcd.prefix('deep/')).count) === WAITERS;
    await until(queued, 60_000);
    const { kvs, header } = await etcd.prefix('deep/');
    const queue = kvs.sort((a, b) => a.createRevision - b.createRevision).map((kv) => kv.lease);
    let revision = header!.revision;
    const commits: number[] = [];
    const handOvers: number[] = [];
    for (let turn = 1; turn <= HAND_OVERS; turn++) {
      let start = performance.now();
      const put = await etcd.put('other', 'x');
      commits.push(performance.now() - start);
      expect(put.header?.revision).toBe(++revision);
      expect(woken).toHaveLength(turn);
      const next = new Promise<void>((resolve) => {
        wake = resolve;
      });
      start = performance.now();
      const revoked = etcd.revoke(woken.at(-1)!);
      await next;
      handOvers.push(performance.now() - start);
      // The one write that ends the holder is the one at which the next, and no other, is told.
      expect((await revoked).header?.revision).toBe(++revision);
      expect(wokenAt).toBe(revision);
      expect(woken).toEqual(queue.slice(0, turn + 1));
    }
    const [commit, handOver] = [percentile(commits, 0.5), percentile(handOvers, 0.5)];
    console.log(
      `lock with ${WAITERS} waiters: hand-over ${handOver.toFixed(2)} ms` +
        ` (p99 ${percentile(handOvers, 0.99).toFixed(2)}), commit ${commit.toFixed(2)} ms`,
    );
    reportFigure('etcd lock: hand-over, in commits', handOver / commit);
  }, 600_000);

  it.each([
    ['one member', 1],
    ['three members', 3],
  ])(
    'watchers on %s: a write reaches its ten, within 100 ms',
    async (where, count) => {
      const KEYS = rounds(100, 1000);
      const WATCHERS = 10;
      const others = cluster.members.filter((other) => other !== member).slice(0, count - 1);
      const asked = [etcd, ...others.map(({ ports }) => new Etcd(ports.etcd))];
      const [request, create] = [WatchRequest.decode(EMPTY), WatchCreateRequest.decode(EMPTY)];
      let created = 0;
      const latencies: number[] = [];
      const streams = Array.from({ length: WATCHERS }, (_, i) => {
        const stream = asked[i % asked.length]!.stream(WATCH.watch, (response) => {
          if (response.created) created += 1;
          for (const { kv } of response.events)
            latencies.push(performance.now() - Number(kv!.value));
        });
        for (let at = 0; at < KEYS; at++) {
          const createRequest = { ...create, key: Buffer.from(`many/${at}`) };
          stream.write({ ...request, createRequest });
        }
        return stream;
      });
      await until(() => created === KEYS * WATCHERS, 60_000);
      const writes = isLong ? Math.min(SECONDS, 60) * 100 : 100;
      const before = cluster.members.map(cpuSeconds);
      const start = performance.now();
      const acknowledged: Promise<unknown>[] = [];
      const commits: number[] = [];
      for (let at = 0; at < writes; at++) {
        await pass(Math.max(0, start + at * 10 - performance.now()));
        const sentAt = performance.now();
        const put = etcd.put(`many/${(at * 7) % KEYS}`, String(sentAt));
        acknowledged.push(put.then(() => commits.push(performance.now() - sentAt)));
      }
      await Promise.all(acknowledged);
      await until(() => latencies.length >= writes * WATCHERS, 30_000);
      const cores = coresOf(cluster.members, before, (performance.now() - start) / 1000);
      const p99 = percentile(latencies, 0.99);
      console.log(
        `${KEYS * WATCHERS} watchers on ${where}, 100 writes/s: event after ${percentile(latencies, 0.5).toFixed(2)}` +
          ` ms, p99 ${p99.toFixed(2)} ms; the write itself ${percentile(commits, 0.5).toFixed(2)}` +
          ` ms, p99 ${percentile(commits, 0.99).toFixed(2)} ms; at ${show(cores)}`,
      );
      for (const stream of streams) stream.cancel();
      for (const other of asked.slice(1)) other.close();
      expect(latencies).toHaveLength(writes * WATCHERS);
      reportFigure('etcd watch: p99 of delivery, ms', p99);
    },
    600_000,
  );

  it.runIf(isLong)(
    '100,000 leases of 60 s kept alive: none is lost, a member under half a core',
    async () => {
      const LEASES = 100_000;
      const TTL = 60;
      const base = 10_000_000n;
      let answers = 0;
      let lost = 0;
      let over = false;
      const streams: ClientDuplexStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>[] = [];
      const open = (at: number): void => {
        const stream = etcd.stream(LEASE.keepAlive, ({ TTL: left }) => {
          answers += 1;
          if (left === 0) lost += 1;
        });
        // Ended when a renewal failed, as in an election: clients open another one.
        stream.once('status', () => over || open(at));
        streams[at] = stream;
      };
      // The gRPC library writes one message to a stream in each round of its event loop, and the
      // rounds are long while it grants leases: few streams would send their renewals too late.
      for (let at = 0; at < 500; at++) open(at);
      // As the Go client: each lease again after a third of its time. Oldest first, so in order.
      const due: { readonly ID: bigint; readonly atMs: number }[] = [];
      let sent = 0;
      const renew = setInterval(() => {
        const now = performance.now();
        for (; due[sent] !== undefined && due[sent]!.atMs <= now; sent++) {
          const { ID } = due[sent]!;
          streams[sent % streams.length]!.write({ ID });
          due.push({ ID, atMs: now + (TTL / 3) * 1000 });
        }
      }, 100);
      const started = performance.now();
      await each(LEASES, 500, async (at) => {
        const ID = base + BigInt(at);
        await etcd.call(LEASE.grant, { ID, TTL }, 60_000);
        due.push({ ID, atMs: performance.now() + (TTL / 3) * 1000 });
      });
      const granted = performance.now();
      const before = cluster.members.map(cpuSeconds);
      await pass(SECONDS * 1000);
      clearInterval(renew);
      const seconds = (performance.now() - granted) / 1000;
      const cores = coresOf(cluster.members, before, seconds);
      console.log(
        `${LEASES} leases granted in ${((granted - started) / 1000).toFixed(1)} s; kept alive for` +
          ` ${seconds.toFixed(0)} s at ${show(cores)};` +
          ` ${answers} answers to ${sent} renewals`,
      );
      over = true;
      for (const stream of streams) stream.cancel();
      expect(lost).toBe(0);
      const { leases } = await etcd.call(LEASE.leases);
      expect(leases.filter(({ ID }) => ID >= base)).toHaveLength(LEASES);
      reportFigure('etcd leases kept alive: cores', Math.max(...cores));
    },
    3_600_000,
  );
});
