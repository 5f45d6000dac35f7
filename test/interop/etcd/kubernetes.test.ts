// @module-tag release

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { WatchResponse } from '../../../packages/adapter-etcd/src/gen/rpc.ts';
import { Cluster, type Member } from '../../support/cluster.ts';
import { rounds } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';
import { ApiServer, type Listing } from './api-server.ts';

/**
 * kube-apiserver's way with etcd: optimistic transactions, paged lists at one revision, caches kept
 * by watches that trust progress notifications, a compaction that one of several servers wins, and
 * events that go with their lease. The leader is killed in between.
 */

const NAMES = Array.from({ length: 200 }, (_, i) => `pod-${i}`);
const ROUNDS = rounds(60, 5000);

/** A watch cache: a list, then each change on top; it knows up to which revision it is complete. */
class Cache {
  readonly objects: Map<string, number>;
  revision: number;
  readonly wrong: string[] = [];

  constructor({ revision, objects }: Listing) {
    this.revision = revision;
    this.objects = new Map(objects);
  }

  take({ header, events }: WatchResponse): void {
    for (const { kv, prevKv } of events) {
      const name = kv!.key.toString();
      const before = this.objects.get(name);
      // Whoever misses the pair before a change ends such a watch with an error.
      const created = kv!.createRevision === kv!.modRevision;
      if (prevKv?.modRevision !== before || created !== (before === undefined)) {
        this.wrong.push(`${name} at ${kv!.modRevision}: ${prevKv?.modRevision}, not ${before}`);
      }
      if (kv!.version === 0) this.objects.delete(name);
      else this.objects.set(name, kv!.modRevision);
    }
    this.revision = Math.max(this.revision, header!.revision);
  }
}

describe('a cluster used as by kube-apiservers', () => {
  let cluster: Cluster;
  let leader: Member;
  let servers: ApiServer[];

  beforeAll(async () => {
    cluster = await Cluster.start();
    leader = await cluster.leader();
    const others = cluster.members.filter((member) => member !== leader);
    servers = others.map(({ ports }) => new ApiServer(ports.etcd));
  });
  afterAll(async () => {
    for (const server of servers ?? []) server.close();
    await cluster?.stop();
  });

  it('keeps caches equal to lists while objects change and the leader goes', async () => {
    const watched = await Promise.all(
      servers.map(async (server) => {
        const cache = new Cache(await server.list(20));
        const watch = server.watch(cache.revision + 1);
        for (const response of watch.responses) cache.take(response);
        watch.onResponse = (response) => cache.take(response);
        return { server, cache, watch };
      }),
    );
    const writers = servers.map(async (server, at) => {
      for (let round = 0; round < ROUNDS; round++) {
        const name = NAMES[(round * 7 + at) % NAMES.length]!;
        await server.change(name, round % 5 === 4);
        if (at === 0 && round === ROUNDS / 2) await leader.stop();
      }
    });
    let reads = 0;
    const reader = (async () => {
      for (const { server, cache, watch } of [...watched, ...watched, ...watched]) {
        const now = await server.revision();
        // A read from the cache: not before everything up to now is known to be in it.
        await until(
          () => {
            watch.requestProgress();
            return cache.revision >= now;
          },
          60_000,
          () => `${cache.revision} of ${now}`,
        );
        const { revision } = cache;
        const objects = new Map(cache.objects);
        expect(objects).toEqual((await server.list(50, revision)).objects);
        reads += 1;
      }
    })();
    await Promise.all([...writers, reader]);
    expect(reads).toBe(6);
    for (const { cache, watch } of watched) {
      expect(cache.wrong).toEqual([]);
      expect(watch.error).toBeUndefined();
      watch.close();
    }
    leader.start();
    await cluster.allHealthy();
  }, 600_000);

  it('lets one server compact, and sends watches of the past back to a list', async () => {
    const [first, second] = servers;
    const before = await first!.revision();
    for (const name of NAMES.slice(0, 5)) await first!.change(name, false);
    let version = 0;
    for (let round = 0; round < 3; round++) {
      const won = await Promise.all([first!, second!].map((server) => server.compact(version)));
      expect(won.map(({ succeeded }) => succeeded).sort()).toEqual([false, true]);
      version = won[0]!.version;
      await first!.change(NAMES[0]!, false);
    }
    expect(await first!.list(10, before).catch((error: Error) => error.message)).toContain(
      'etcdserver: mvcc: required revision has been compacted',
    );
    const watch = second!.watch(before);
    await until(() => watch.canceled !== undefined, 60_000);
    expect(watch.canceled?.compactRevision).toBeGreaterThan(before);
    watch.close();
  });

  it('removes events with the lease they share', async () => {
    const [first, second] = servers;
    const watch = first!.watch(0, '/registry/events/');
    await until(() => watch.created, 60_000);
    await second!.putEvents(['a', 'b', 'c'], 5);
    await until(() => watch.events === 6, 60_000);
    const gone = watch.responses.at(-1)!;
    expect(gone.events.map(({ type, prevKv }) => [type, prevKv?.value.toString()])).toEqual([
      [1, 'a'],
      [1, 'b'],
      [1, 'c'],
    ]);
    watch.close();
  });
});
