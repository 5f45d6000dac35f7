// @module-tag search

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { TestAuthority } from '../../support/certificates.ts';
import { Cluster } from '../../support/cluster.ts';
import { isLong } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';
import { type Answer, type Change, KubeApi, type KubeObject } from './kube-api.ts';

/**
 * Two Kubernetes API servers whose cluster is kept by Lockstep: one answers from its watch caches,
 * as by default, the other asks for each list and watch anew. Runs with LOCKSTEP_LONG=1, since it
 * waits for events to expire and history to be compacted. `.ci/install-clients long` takes 1.34
 * from conda-forge, or else builds 1.37.
 */

const MAPS = '/api/v1/namespaces/shop/configmaps';
const EVENTS = '/api/v1/namespaces/shop/events';
const WIDGETS = '/apis/example.com/v1/namespaces/shop/widgets';
const WRITERS = 8;
const ENTRIES = 30;

const revisionOf = ({ metadata }: KubeObject): number => Number(metadata.resourceVersion);
const versionsOf = (objects: readonly KubeObject[]): string[] =>
  objects.map(({ metadata }) => `${metadata.name} ${metadata.resourceVersion}`).sort();

/** Asks again while nobody can say what became of the request, as kubectl's user would. */
async function insist(ask: () => Promise<Answer>): Promise<Answer> {
  for (;;) {
    const answer = await ask();
    if (answer.status !== 0 && answer.status !== 429 && answer.status < 500) return answer;
  }
}

const configMap = (name: string, data: object = {}): object => ({ metadata: { name }, data });

/** Every page of a list. */
async function pages(api: KubeApi, path: string, limit: number): Promise<KubeObject[]> {
  const all: KubeObject[] = [];
  let token = '';
  do {
    const { status, body } = await api.ask('GET', `${path}?limit=${limit}&continue=${token}`);
    expect([status, body]).toEqual([200, expect.anything()]);
    all.push(body);
    token = body.metadata.continue ?? '';
  } while (token !== '');
  return all;
}

/** As a controller keeps its objects: one watch that begins with all there is. */
class Informer {
  readonly objects = new Map<string, KubeObject>();
  /** Each revision that changed an object, in the order in which it came. */
  readonly revisions: number[] = [];
  readonly wrong: string[] = [];
  revision = 0;
  /** A bookmark has said that what there was has come. */
  synced = false;
  readonly stop: () => void;

  constructor(api: KubeApi, path: string) {
    const query = 'watch=1&allowWatchBookmarks=true&sendInitialEvents=true';
    this.stop = api.watch(
      `${path}?${query}&resourceVersionMatch=NotOlderThan`,
      (change) => this.#take(change),
      () => this.wrong.push('ended'),
    );
  }

  #take({ type, object }: Change): void {
    if (type === 'ERROR') {
      this.wrong.push(JSON.stringify(object));
      return;
    }
    const revision = revisionOf(object);
    if (type === 'BOOKMARK') this.synced = true;
    // Until then objects come in the order of their names.
    else if (this.synced && revision <= this.revision) {
      this.wrong.push(`${revision} after ${this.revision}`);
    }
    this.revision = Math.max(this.revision, revision);
    if (type === 'BOOKMARK') return;
    const { name } = object.metadata;
    if (this.objects.has(name) === (type === 'ADDED')) this.wrong.push(`${type} ${name}`);
    if (type === 'DELETED') this.objects.delete(name);
    else this.objects.set(name, object);
    this.revisions.push(revision);
  }
}

/** Waits until an informer has heard of a revision, and of nothing wrong on the way. */
async function sees(informer: Informer, revision: number): Promise<void> {
  await until(
    () => informer.revision >= revision,
    60_000,
    () => informer.wrong.join(),
  );
  expect(informer.wrong).toEqual([]);
}

describe.runIf(isLong)('kube-apiserver', () => {
  const authority = new TestAuthority();
  let cluster: Cluster;
  let cached: KubeApi;
  let direct: KubeApi;

  beforeAll(async () => {
    cluster = await Cluster.start();
    const ports = cluster.members.map((member) => member.ports.etcd);
    const flags = ['--event-ttl=10s', '--etcd-compaction-interval=10s'];
    cached = await KubeApi.start(authority, ports, flags);
    direct = await KubeApi.start(authority, ports, [...flags, '--watch-cache=false']);
    const shop = await cached.ask('POST', '/api/v1/namespaces', { metadata: { name: 'shop' } });
    expect(shop.status).toBe(201);
  });

  afterAll(async () => {
    await Promise.all([cached?.stop(), direct?.stop()]);
    await cluster?.stop();
    authority.remove();
  });

  it('lists by pages, refuses what is out of date, deletes collections', async () => {
    for (let i = 0; i < 250; i++) {
      const { status } = await direct.ask('POST', MAPS, configMap(`m-${i}`, { i: `${i}` }));
      expect(status).toBe(201);
    }
    const known = (await cached.ask('GET', `${MAPS}/m-0`)).body;
    for (const api of [cached, direct]) {
      const all = await pages(api, MAPS, 100);
      expect(all.map(({ items }) => items!.length)).toEqual([100, 100, 50]);
      expect(all.map(({ metadata }) => metadata.remainingItemCount)).toEqual([150, 50, undefined]);
      expect(new Set(all.map(revisionOf)).size).toBe(1);
      const { body } = await api.ask('GET', MAPS);
      expect(versionsOf(all.flatMap(({ items }) => items!))).toEqual(versionsOf(body.items!));
    }
    const change = { ...known, data: { i: 'changed' } };
    expect((await direct.ask('PUT', `${MAPS}/m-0`, change)).status).toBe(200);
    const late = await cached.ask('PUT', `${MAPS}/m-0`, change);
    expect([late.status, late.body.reason]).toEqual([409, 'Conflict']);
    expect((await cached.ask('GET', `${MAPS}/m-0`)).body.data).toEqual({ i: 'changed' });

    expect((await cached.ask('DELETE', MAPS)).status).toBe(200);
    for (const api of [cached, direct]) expect((await api.ask('GET', MAPS)).body.items).toEqual([]);
  });

  it('serves custom resources as soon as they are defined', async () => {
    const schema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
    const definition = {
      metadata: { name: 'widgets.example.com' },
      spec: {
        ...{ group: 'example.com', scope: 'Namespaced' },
        names: { plural: 'widgets', singular: 'widget', kind: 'Widget' },
        versions: [
          { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: schema } },
        ],
      },
    };
    const definitions = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    expect((await cached.ask('POST', definitions, definition)).status).toBe(201);
    for (const api of [cached, direct]) {
      await until(async () => (await api.ask('GET', WIDGETS)).status === 200, 60_000);
    }
    const widget = { apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name: 'w' } };
    expect((await direct.ask('POST', WIDGETS, widget)).status).toBe(201);
    expect((await cached.ask('GET', WIDGETS)).body.items).toHaveLength(1);
  });

  it('gives a lease to one of its candidates', async () => {
    const leases = '/apis/coordination.k8s.io/v1/namespaces/shop/leases';
    const { body } = await cached.ask('POST', leases, { metadata: { name: 'leader' } });
    const answers = Array.from({ length: WRITERS }, (_, i) => {
      const lease = { ...body, spec: { holderIdentity: `candidate-${i}` } };
      return (i % 2 === 0 ? cached : direct).ask('PUT', `${leases}/leader`, lease);
    });
    const won = (await Promise.all(answers)).filter(({ status }) => status !== 409);
    expect(won.map(({ status }) => status)).toEqual([200]);
  });

  it('forgets events when their time is over', async () => {
    const about = { kind: 'ConfigMap', namespace: 'shop', name: 'm-0' };
    for (const name of ['a', 'b', 'c']) {
      const event = { metadata: { name }, involvedObject: about, reason: 'Tested' };
      expect((await cached.ask('POST', EVENTS, event)).status).toBe(201);
    }
    expect((await direct.ask('GET', EVENTS)).body.items).toHaveLength(3);
    const left = async () => (await direct.ask('GET', EVENTS)).body.items!.length;
    await until(async () => (await left()) === 0, 60_000);
  });

  it('loses nothing and keeps its watches while the leader is killed', async () => {
    const ledger = `${MAPS}/ledger`;
    expect((await cached.ask('POST', MAPS, configMap('ledger'))).status).toBe(201);
    const informers = [cached, direct].map((api) => new Informer(api, MAPS));
    for (const informer of informers) await until(() => informer.synced, 60_000);
    const leader = await cluster.leader();
    const acknowledged: number[] = [];
    let entered = 0;
    /** Adds an entry to what all write to, on top of the version it has read. */
    const enter = async (api: KubeApi, entry: string): Promise<void> => {
      for (;;) {
        const { body } = await insist(() => api.ask('GET', ledger));
        if (body.data?.[entry] !== undefined) return;
        const data = { ...body.data, [entry]: 'here' };
        const { status, body: now } = await api.ask('PUT', ledger, { ...body, data });
        if (status !== 200) continue;
        acknowledged.push(revisionOf(now));
        return;
      }
    };
    const writers = Array.from({ length: WRITERS }, async (_, writer) => {
      const api = writer % 2 === 0 ? cached : direct;
      for (let i = 0; i < ENTRIES; i++) {
        const name = `entry-${writer}-${i}`;
        await enter(api, name);
        const made = await insist(() => api.ask('POST', MAPS, configMap(name)));
        if (made.status === 201) acknowledged.push(revisionOf(made.body));
        if (i % 3 === 0) await insist(() => api.ask('DELETE', `${MAPS}/${name}`));
        entered += 1;
        if (entered === (WRITERS * ENTRIES) / 2) await leader.stop('SIGKILL');
      }
    });
    await Promise.all(writers);
    for (const api of [cached, direct]) expect(await api.ready()).toBe(true);
    leader.start();
    await cluster.allHealthy();

    const { body } = await direct.ask('GET', MAPS);
    const entries = body.items!.find(({ metadata }) => metadata.name === 'ledger')!.data!;
    expect(Object.keys(entries)).toHaveLength(WRITERS * ENTRIES);
    const last = Math.max(...body.items!.map(revisionOf));
    for (const informer of informers) {
      await sees(informer, last);
      expect(versionsOf([...informer.objects.values()])).toEqual(versionsOf(body.items!));
      const seen = new Set(informer.revisions);
      expect(acknowledged.filter((revision) => !seen.has(revision))).toEqual([]);
      informer.stop();
    }
  });

  it('keeps its watches while one member after the other is restarted', async () => {
    const informers = [cached, direct].map((api) => new Informer(api, MAPS));
    for (const informer of informers) await until(() => informer.synced, 60_000);
    let last = 0;
    for (const member of cluster.members) {
      await member.stop('SIGTERM');
      member.start();
      const { body } = await insist(() => cached.ask('POST', MAPS, configMap(member.name)));
      last = revisionOf(body);
      await cluster.allHealthy();
    }
    for (const informer of informers) {
      await sees(informer, last);
      informer.stop();
    }
  });

  it('sends lists and watches of a compacted past back to the start', async () => {
    const { metadata } = (await direct.ask('GET', `${MAPS}?limit=1`)).body;
    const next = (token: string) => direct.ask('GET', `${MAPS}?limit=1&continue=${token}`);
    expect((await next(metadata.continue!)).status).toBe(200);
    let late = await next(metadata.continue!);
    await until(async () => {
      await direct.ask('PUT', `${MAPS}/ledger`, configMap('ledger', { now: `${Date.now()}` }));
      late = await next(metadata.continue!);
      return late.status !== 200;
    }, 120_000);
    expect([late.status, late.body.reason]).toEqual([410, 'Expired']);
    // The refusal holds a token to go on with, at the present.
    expect((await next(late.body.metadata.continue!)).status).toBe(200);
    const changes: Change[] = [];
    const from = `watch=1&resourceVersion=${metadata.resourceVersion}`;
    await new Promise<void>((ended) => {
      direct.watch(`${MAPS}?${from}`, (change) => changes.push(change), ended);
    });
    expect(changes.map(({ type, object }) => [type, object.code])).toEqual([['ERROR', 410]]);
  });
});
