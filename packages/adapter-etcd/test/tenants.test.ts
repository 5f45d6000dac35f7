import { Metadata } from '@grpc/grpc-js';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { gateOf } from '@lockstep/tenants';
import {
  type AddedTenant,
  addSecret,
  addTenant,
  revokeSecrets,
  setAuth,
} from '@lockstep/tenants/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RequestOp } from '../src/gen/rpc.ts';
import { DEFAULT_SETTINGS, EtcdServer, routes, WatchHub } from '../src/index.ts';
import { NEEDS } from '../src/services/guard.ts';
import {
  AUTH,
  CLUSTER,
  ELECTION,
  HEALTH,
  KV,
  LEASE,
  LOCK,
  MAINTENANCE,
  WATCH,
} from '../src/wire/api.ts';
import type { Rpc } from '../src/wire/rpc.ts';
import { b, createWatch, EtcdFixture } from './etcd-fixture.ts';

const DENIED = /^(7|2) etcdserver: permission denied$/;
const NO_LEASE = /^(5|2) etcdserver: requested lease not found$/;
const OK = 'no error';

function tokenOf(token: string): Metadata {
  const metadata = new Metadata();
  metadata.set('token', token);
  return metadata;
}
const as = ({ secret }: AddedTenant): Metadata => tokenOf(secret);
const whole = <Q, S>(rpc: Rpc<Q, S>, fields: Partial<Q>): Q => ({
  ...rpc.request.decode(b('')),
  ...fields,
});
const under = (prefix: string) => ({ key: b(`${prefix}/`), rangeEnd: b(`${prefix}0`) });
const open = () => EtcdFixture.open({ featureLevel: FEATURE_LEVEL, settings: { bcryptCost: 4 } });

/** `ok`, or the error of a call of any kind. A stream counts as served at its first response. */
function outcome<Q, S>(server: EtcdFixture, rpc: Rpc<Q, S>, fields: Partial<Q>, who?: Metadata) {
  if (rpc.kind === 'unary') return server.refusal(rpc, fields, who);
  const stream = server.stream(rpc, who);
  stream.send(fields);
  stream.raw.end();
  const first = stream.next().then(
    (response) => (response as { cancelReason?: string }).cancelReason || OK,
    () => stream.ended,
  );
  return first.finally(() => stream.cancel());
}

describe('two tenants', () => {
  let server: EtcdFixture;
  let [pay, shop] = [] as unknown as [AddedTenant, AddedTenant];
  let [payLease, shopLease] = [0n, 0n];
  const everything = async () => (await server.call(KV.range, under('pay'))).kvs;

  beforeAll(async () => {
    server = await open();
    pay = await addTenant(server.replica, 'pay');
    const prefixes = [{ space: 'etcd', prefix: 'public/', isReadOnly: true }];
    shop = await addTenant(server.replica, 'shop', { prefixes });
    payLease = (await server.call(LEASE.grant, { TTL: 3600 }, as(pay))).ID;
    shopLease = (await server.call(LEASE.grant, { TTL: 3600 }, as(shop))).ID;
    for (const [name, lease, who] of [
      ['pay', payLease, pay],
      ['shop', shopLease, shop],
    ] as const) {
      await server.call(KV.put, { key: b(`${name}/key`), value: b('v'), lease }, as(who));
      await server.call(ELECTION.campaign, { name: b(`${name}/leader`), lease }, as(who));
    }
  });
  afterAll(() => server.close());

  type Request = (name: string) => Promise<string>;
  const ask =
    <Q, S>(rpc: Rpc<Q, S>, fields: (name: string) => Partial<Q>): Request =>
    (name) =>
      outcome(server, rpc, fields(name), as(shop));
  const key = (name: string) => ({ key: b(`${name}/key`) });
  const get = (name: string): RequestOp => ({ requestRange: whole(KV.range, key(name)) });
  const put = (name: string, lease = 0n): RequestOp => ({
    requestPut: whole(KV.put, { key: b(`${name}/new`), lease }),
  });
  const compare = (name: string) => [{ ...key(name), result: 0, target: 0, rangeEnd: b('') }];
  const leader = (name: string) => ({ name: b(name), ...key(name), rev: 1, lease: 0n });
  const nested = (one: RequestOp): RequestOp => ({ requestTxn: whole(KV.txn, { failure: [one] }) });

  const READS: Record<string, Request> = {
    get: ask(KV.range, key),
    'get of a missing key': ask(KV.range, (name) => ({ key: b(`${name}/none`) })),
    'count of a prefix': ask(KV.range, (name) => ({ ...under(name), countOnly: true })),
    'old revision': ask(KV.range, (name) => ({ ...under(name), revision: 1 })),
    'range stream': ask(KV.rangeStream, under),
    'read-only txn': ask(KV.txn, (name) => ({ success: [get(name)] })),
    comparison: ask(KV.txn, (name) => ({ compare: compare(name), success: [put('shop')] })),
    'read beside a write': ask(KV.txn, (name) => ({ success: [put('shop'), nested(get(name))] })),
    watch: ask(WATCH.watch, (name) => createWatch(under(name))),
  };
  const WRITES: Record<string, Request> = {
    put: ask(KV.put, (name) => ({ key: b(`${name}/new`) })),
    'delete of a missing key': ask(KV.deleteRange, (name) => ({ key: b(`${name}/none`) })),
    'range delete': ask(KV.deleteRange, (name) => ({ ...key(name), rangeEnd: b(`${name}/kez`) })),
    'put in a branch not taken': ask(KV.txn, (name) => ({ success: [nested(put(name))] })),
    lock: ask(LOCK.lock, (name) => ({ name: b(`${name}/lock`), lease: shopLease })),
    unlock: ask(LOCK.unlock, key),
    campaign: ask(ELECTION.campaign, (name) => ({ name: b(`${name}/vote`), lease: shopLease })),
    resign: ask(ELECTION.resign, (name) => ({ leader: leader(name) })),
  };
  const ELECTIONS: Record<string, Request> = {
    leader: ask(ELECTION.leader, (name) => ({ name: b(`${name}/leader`) })),
    observe: ask(ELECTION.observe, (name) => ({ name: b(`${name}/leader`) })),
  };
  const REFUSED = /^(7|2|rpc error: code = PermissionDenied desc =) etcdserver: permission denied$/;

  it.each(Object.entries({ ...READS, ...WRITES, ...ELECTIONS }))(
    "%s works on its own names, and not on the other's",
    async (_, request) => {
      const before = await everything();
      expect(await request('pay')).toMatch(REFUSED);
      expect(await everything()).toEqual(before);
      expect(await request('shop')).toBe(OK);
    },
  );

  it('may read, but not write, a read-only prefix', async () => {
    for (const request of Object.values(READS)) expect(await request('public')).toBe(OK);
    for (const request of Object.values(WRITES)) expect(await request('public')).toMatch(REFUSED);
  });

  it('may not proclaim for the other, nor use a range that leaves its prefix', async () => {
    const { kv } = await server.call(ELECTION.leader, { name: b('pay/leader') });
    const held = { name: b('pay/leader'), key: kv!.key, rev: kv!.createRevision, lease: shopLease };
    expect(await server.refusal(ELECTION.proclaim, { leader: held }, as(shop))).toMatch(DENIED);
    for (const [from, to] of [
      ['\0', '\0'],
      ['shop/', '\0'],
      ['shop/', 'shop1'],
      ['shop', 'shop0'],
    ]) {
      const range = { key: b(from!), rangeEnd: b(to!) };
      expect(await server.refusal(KV.range, range, as(shop))).toMatch(DENIED);
      expect(await server.refusal(KV.deleteRange, range, as(shop))).toMatch(DENIED);
    }
  });

  it("finds the other's lease missing", async () => {
    const [who, ID, lease] = [as(shop), payLease, payLease];
    for (const refusal of [
      server.refusal(LEASE.revoke, { ID }, who),
      server.refusal(KV.put, { key: b('shop/x'), lease }, who),
      server.refusal(KV.txn, { success: [put('shop', lease)] }, who),
      server.refusal(LOCK.lock, { name: b('shop/x'), lease }, who),
      server.refusal(ELECTION.campaign, { name: b('shop/x'), lease }, who),
    ]) {
      expect(await refusal).toMatch(NO_LEASE);
    }
    expect(await server.call(LEASE.timeToLive, { ID, keys: true }, who)).toMatchObject({
      TTL: -1,
      keys: [],
    });
    expect((await server.call(LEASE.leases, {}, who)).leases).toEqual([{ ID: shopLease }]);
    const renewals = server.stream(LEASE.keepAlive, who);
    for (const [id, TTL] of [
      [payLease, 0],
      [shopLease, 3600],
    ] as const) {
      renewals.send({ ID: id });
      expect((await renewals.next()).TTL).toBe(TTL);
    }
    renewals.cancel();
    expect((await server.call(LEASE.timeToLive, { ID, keys: true }, as(pay))).keys).toHaveLength(2);
  });

  it('has a rule for every RPC, and is refused all that affect the cluster', async () => {
    const hub = new WatchHub(server.replica);
    const ports = { clock: server.clock, scheduler: { post: setImmediate } } as never;
    const all = routes(new EtcdServer(server.replica, ports, DEFAULT_SETTINGS, hub));
    hub.close();
    expect([...NEEDS.keys()].sort()).toEqual(all.map(({ rpc }) => rpc.path).sort());
    const served: string[] = [];
    for (const { rpc } of all.filter(({ rpc }) => NEEDS.get(rpc.path) !== 'keys')) {
      const result = await outcome(
        server,
        rpc,
        rpc === MAINTENANCE.alarm ? { action: 1 } : {},
        as(pay),
      );
      if (!DENIED.test(result)) served.push(rpc.path.replace(/.*\./, ''));
    }
    expect([...new Set(served)].sort()).toEqual([
      'Auth/AuthStatus',
      'Auth/Authenticate',
      'Cluster/MemberList',
      'Health/Check',
      'Health/Watch',
      'Lease/LeaseGrant',
      'Maintenance/Status',
      'ServerReflection/ServerReflectionInfo',
    ]);
  });

  it('is confined in the gateway too', async () => {
    const post = (path: string, body: object, authorization = '') =>
      fetch(`http://127.0.0.1:${server.handle.port}/v3/${path}`, {
        method: 'POST',
        body: JSON.stringify(body),
        headers: authorization ? { authorization } : {},
      });
    const login = await post('auth/authenticate', { name: 'shop', password: shop.secret });
    const { token } = (await login.json()) as { token: string };
    expect((await post('kv/put', { key: btoa('shop/json') }, token)).status).toBe(200);
    expect((await post('kv/range', { key: btoa('pay/key') }, token)).status).toBe(403);
  });

  it('has the prefix of a refused read or write noted for doctor', async () => {
    await server.refusal(KV.range, { key: b('jobs/1') }, as(pay));
    await server.refusal(KV.put, { key: b('locks/1') }, as(pay));
    await server.refusal(KV.txn, { success: [put('queue')] }, as(pay));
    const noted = gateOf(server.replica, server.clock).refusals();
    const names = noted.filter(({ tenant }) => tenant === 'pay').map(({ name }) => name);
    expect(names.sort()).toEqual(['jobs/1', 'locks/1', 'queue/new']);
  });

  it('that is full can renew, release and delete, and the other notices nothing', async () => {
    const who = as(await addTenant(server.replica, 'small', { quotaBytes: 20_000, watchesMax: 1 }));
    const { ID } = await server.call(LEASE.grant, { TTL: 3600 }, who);
    const held = await server.call(LOCK.lock, { name: b('small/lock'), lease: ID }, who);
    let result = OK;
    for (let at = 0; at < 100 && result === OK; at++) {
      result = await server.refusal(
        KV.put,
        { key: b(`small/${at}`), value: Buffer.alloc(1000) },
        who,
      );
    }
    expect(result).toBe('8 etcdserver: mvcc: database space exceeded');
    await server.call(KV.put, { key: b('pay/more'), value: Buffer.alloc(50_000) }, as(pay));
    expect(await outcome(server, LEASE.keepAlive, { ID }, who)).toBe(OK);
    await server.call(LOCK.unlock, { key: held.key }, who);
    await server.call(KV.deleteRange, under('small'), who);
    await server.call(KV.put, { key: b('small/again') }, who);
    const watches = server.stream(WATCH.watch, who);
    for (const reason of [/^$/, /too many requests/]) {
      watches.send(createWatch(under('small')));
      expect((await watches.next()).cancelReason).toMatch(reason);
    }
    watches.cancel();
  });
});

describe('logging in', () => {
  let server: EtcdFixture;
  let pay: AddedTenant;
  const key = b('pay/key');
  const WRONG = `lst_${'0'.repeat(40)}`;
  const FAILED = /^3 etcdserver: authentication failed/;
  const INVALID = '16 etcdserver: invalid auth token';
  const logIn = (name: string, password: string) =>
    server.refusal(AUTH.authenticate, { name, password });
  /** The client may not yet have noticed that its connection was closed. */
  const reconnected = () => expect.poll(() => server.refusal(HEALTH.check)).toBe(OK);

  beforeAll(async () => {
    server = await open();
  });
  afterAll(() => server.close());

  it('needs the name and a secret of one tenant', async () => {
    expect(await server.refusal(KV.range, { key }, tokenOf(WRONG))).toBe(INVALID);
    pay = await addTenant(server.replica, 'pay');
    const shop = await addTenant(server.replica, 'shop');
    expect(await logIn('pay', pay.secret)).toBe(OK);
    for (const password of [WRONG, 'guess', shop.secret])
      expect(await logIn('pay', password)).toMatch(FAILED);
    expect(await logIn('nobody', 'guess')).toBe('9 etcdserver: authentication is not enabled');
  });

  it('with a revoked secret ends its watch, and a new secret works', async () => {
    const watch = server.stream(WATCH.watch, as(pay));
    watch.send(createWatch({ key }));
    await watch.next();
    await revokeSecrets(server.replica, 'pay');
    await watch.ended;
    await reconnected();
    expect(await server.refusal(KV.put, { key }, as(pay))).toBe(INVALID);
    pay = await addSecret(server.replica, 'pay');
    expect(await server.refusal(KV.put, { key }, as(pay))).toBe(OK);
  });

  it('is required after auth enable, also of a watch beside a tenant on its connection', async () => {
    const watch = server.stream(WATCH.watch);
    watch.send(createWatch({ key }));
    await watch.next();
    await setAuth(server.replica, true);
    await server.call(KV.put, { key }, as(pay));
    const EMPTY = '3 etcdserver: user name is empty';
    expect([await watch.ended, watch.unread]).toEqual([EMPTY, 0]);
    for (const rpc of [
      KV.range,
      KV.put,
      KV.deleteRange,
      KV.compact,
      LEASE.grant,
      LEASE.leases,
      CLUSTER.memberList,
      AUTH.enable,
      MAINTENANCE.snapshot,
    ] as Rpc<{ key: Buffer }, unknown>[]) {
      expect(await outcome(server, rpc, { key })).toBe(EMPTY);
    }
    expect(await server.refusal(KV.range, { key }, tokenOf('made.up'))).toBe(EMPTY);
    expect(await logIn('nobody', 'guess')).toMatch(FAILED);
    expect(await server.refusal(HEALTH.check)).toBe(OK);
    await setAuth(server.replica, false);
  });

  it("works beside etcd's own users", async () => {
    await server.call(AUTH.userAdd, { name: 'root', password: 'lst_looks-like-one' });
    await server.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
    await server.call(AUTH.enable);
    await setAuth(server.replica, true);
    const { token } = await server.call(AUTH.authenticate, {
      name: 'root',
      password: 'lst_looks-like-one',
    });
    expect(await server.refusal(KV.put, { key: b('other') }, tokenOf(token))).toBe(OK);
    expect(await logIn('pay', pay.secret)).toBe(OK);
    expect(await server.refusal(KV.put, { key }, as(pay))).toBe(OK);
    expect(await server.refusal(KV.put, { key: b('other') }, as(pay))).toMatch(DENIED);
  });
});
