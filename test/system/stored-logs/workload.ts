// What each release is asked to do. It must reach every branch that apply has for an older level:
// branches.test.ts names those that it does not.
import { setTimeout } from 'node:timers/promises';
import { RangeRequest } from '../../../packages/adapter-etcd/src/gen/rpc.ts';
import { AUTH, MAINTENANCE } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { body, Op } from '../../support/zookeeper.ts';
import { fullStore, largeValues, locks, repeat, scripts, values } from './redis-workload.ts';
import { type Session, shown } from './session.ts';

const tolerate = (call: Promise<unknown>) => call.catch((error) => shown('etcd', error));

async function etcdKeys({ etcd }: Session): Promise<void> {
  await tolerate(etcd.compact(0));
  await etcd.put(`long/${'k'.repeat(2000)}`, 'v'.repeat(2000));
  await etcd.put('long/leased', 'a', undefined, await etcd.grant(1));
  const { header } = await etcd.put('long/changed', 'a');
  const range = { key: Buffer.from('long/'), rangeEnd: Buffer.from('long0') };
  for (const keysOnly of [true, false]) {
    const requestRange = { ...RangeRequest.decode(new Uint8Array(0)), ...range, keysOnly };
    const requestDeleteRange = {
      key: Buffer.from('none'),
      rangeEnd: Buffer.alloc(0),
      prevKv: false,
    };
    await etcd.txn({ success: [{ requestRange }, { requestRange }, { requestDeleteRange }] });
  }
  await etcd.delete('long/changed');
  await etcd.compact(header!.revision);
  await tolerate(etcd.call(AUTH.roleAdd, { name: 'role' }));
  await tolerate(etcd.call(AUTH.userAdd, { name: 'user', password: 'secret' }));
}

/** Writes versions until they crowd a small quota. */
async function etcdHistory(session: Session): Promise<void> {
  const { etcd } = session;
  const key = (i: number) => Buffer.from(`history/${i}`);
  const putAll = (value: string) => {
    const put = { value: Buffer.from(value), lease: 0n, prevKv: false };
    const rest = { ...put, ignoreValue: false, ignoreLease: false };
    const success = Array.from({ length: 100 }, (_, i) => ({
      requestPut: { ...rest, key: key(i) },
    }));
    return tolerate(etcd.txn({ success }));
  };
  for (let round = 0; round < 40; round++) await putAll('');
  await etcd.compact((await etcd.put('history/last', '')).header!.revision);
  for (let round = 0; round < 4; round++) await putAll('');
  if (session.level === 1) return;
  await session.option('quota-backend-bytes', 1_000_000);
  for (let i = 0; i < 120; i++) {
    await tolerate(etcd.put('history/large', 'v'.repeat(10_000)));
    if (i % 10 === 0) await tolerate(etcd.delete(`history/${i}`));
  }
  await session.option('quota-backend-bytes', 0);
  await disarm(session);
  await etcd.compact((await etcd.put('history/large', '')).header!.revision);
}

async function disarm({ etcd }: Session): Promise<void> {
  for (const alarm of (await etcd.call(MAINTENANCE.alarm)).alarms)
    await etcd.call(MAINTENANCE.alarm, { ...alarm, action: 2 });
}

async function znodes(session: Session): Promise<void> {
  const { zookeeper } = session;
  const create = (path: string, data = '', flags = 0) =>
    zookeeper.call(Op.create, body.create(path, data, flags));
  await create('/app', 'small');
  await create('/zookeeper/quota/app');
  await create('/zookeeper/quota/app/zookeeper_limits', 'count=5,bytes=-1');
  await create('/zookeeper/quota/app/zookeeper_stats', 'count=0,bytes=0');
  await create('/app/large', 'x'.repeat(1000));
  await create('/app/lock-', 'owner', 3);
  await zookeeper.call(Op.setData, body.setData('/app/large', null));
  await zookeeper.call(Op.multi, body.guardedSetData('/app', '/app/large', 'guarded'));
  await zookeeper.call(Op.delete, body.delete('/app/large'));
}

async function consulKeys(session: Session): Promise<void> {
  const consul = session.consul.bind(session);
  const set = (Key: string) => ({ KV: { Verb: 'set', Key, Value: 'YQ==' } });
  await consul('PUT', 'txn', [set('brief'), { KV: { Verb: 'delete', Key: 'brief' } }]);
  const { ID } = await consul('PUT', 'session/create', { LockDelay: '0s' });
  await consul('PUT', `kv/leader?acquire=${ID}`, 'owner');
  await consul('PUT', `session/destroy/${ID}`);
  for (const Address of ['192.0.2.1', '192.0.2.2']) {
    const Check = { TTL: '24h', Status: 'passing' };
    await consul('PUT', 'agent/service/register', { ID: 'web', Name: 'web', Address, Check });
  }
  await consul('PUT', 'agent/check/fail/service:web');
  await consul('PUT', 'agent/service/deregister/web');
  // With tenants, tombstones get only a share of the quota.
  await session.option('quota-backend-bytes', 4_000_000);
  const names = Array.from({ length: 64 }, (_, i) => `many/${'k'.repeat(800)}${i}`);
  await consul('PUT', 'txn', names.map(set));
  await consul('DELETE', 'kv/many/?recurse');
  await session.option('quota-backend-bytes', 0);
}

async function bridges(session: Session): Promise<void> {
  const { etcd, zookeeper } = session;
  const add = (name: string) => session.admin('/api/bridges', { action: 'add', name });
  const create = (path: string, flags = 0) =>
    zookeeper.call(Op.create, body.create(path, '', flags));
  const lease = await etcd.grant(600);
  const put = (key: string) => tolerate(etcd.put(key, '', undefined, lease));
  // Holders from before the bridge.
  await create('/held');
  await create('/held/_c_00000000-0000-0000-0000-000000000000-lock-', 3);
  await create(`/held/${'0'.repeat(32)}__lock__`, 3);
  await put('single');
  for (const name of ['held', 'single', 'job', 'set']) await add(name);
  await session.plain('SET single owner NX PX 100000\nSET job owner NX PX 100000');
  await put('job');
  await put(`job/${lease.toString(16)}`);
  await put(`job/${lease.toString(16)}-1`);
  await put('job/deeper/key');
  await create('/job/other-', 3);
  await create(`/job/${'0'.repeat(32)}__lock__`, 3);
  await session.plain('SET job second NX PX 100000\nPEXPIRE job 100000\nPEXPIRE job 0');
  await session.scripted('SET job third NX PX 100000\nGET job');
  await (await session.connect('PSUBSCRIBE *')).next();
  await etcd.revoke(lease);
  await session.plain('DEL job\nZADD set 1 __write__ 1 owner\nPEXPIRE set 100000');
  await session.scripted(
    'GET set\nPERSIST set\nPTTL set\nDEL set\nHSET set owner 1\nPEXPIRE set 100000\nGET set',
  );
  await session.script(`redis.call('del', 'set') redis.call('hset', 'set', 'owner', 1)
    redis.call('set', 'ttl', redis.call('pttl', 'set')) redis.call('pexpire', 'set', 100000)`);
  await session.admin('/api/bridges', { action: 'remove', name: 'set' });
}

/** The tenants' secrets, by name. They outlast the upgrade. */
const secrets = new Map<string, string>();

async function connectAs(session: Session, name: string) {
  const client = await session.connect();
  await session.plain(`AUTH ${name} ${secrets.get(name)}`, client);
  return client;
}

/** Only a refusal shows what a tenant is charged. A key `lock:NAME` has a deposit. */
async function fillWithLocks(session: Session, stem: string): Promise<void> {
  const client = await connectAs(session, 'locker');
  for (let i = 0; i < 40; i++) {
    const pairs = Array.from({ length: 10 }, (_, j) => `lock:locker:${stem}${i}-${j} x`);
    await session.plain(`MSET ${pairs.join(' ')}`, client);
  }
}

async function tenants(session: Session): Promise<void> {
  const change = (request: object) => session.admin('/api/tenants', request);
  const logIn = async (name: string, more: object = {}) => {
    secrets.set(name, (await change({ action: 'add', name, ...more })).secret);
    return connectAs(session, name);
  };
  const addPrefixes = [{ protocol: 'redis', prefix: '+switch' }];
  const team = await logIn('team', session.level === 4 ? { addPrefixes } : {});
  await logIn('other', { addCertificates: ['former'] });
  await change({ action: 'set', name: 'other', removeCertificates: ['former'] });
  await logIn('owner', { redisDatabase: 3, quotaBytes: 100_000 });
  await session.plain('SET swapped 1\nMOVE swapped 4\nSWAPDB 4 3\nSWAPDB 4 3');
  await session.plain(
    'LOCK ACQUIRE team:lock owner PX 900000\nSET team:plain owner NX PX 900000',
    team,
  );
  await session.scripted(
    `GET foreign:key
    GET größe!:key
    PUBLISH foreign:channel message
    PUBLISH +switch-master message
    PUBLISH team-channel message
    PUBLISH redisson_countdownlatch__channel__{team:latch} message`,
    team,
    'team:reply',
  );
  await logIn('locker', { quotaBytes: 65_536 });
  await fillWithLocks(session, 'first');
  await session.option('quota-backend-bytes', 1_000_000);
  for (let i = 0; i < 40; i++) await session.plain(`SETRANGE team:${i} 20000 x`, team);
  // A bridge records less while the store is nearly full.
  await session.admin('/api/bridges', { action: 'add', name: 'tight' });
  for (let i = 0; i < 30; i++)
    await session.plain(
      `SETRANGE filler:${i} 20000 x\nSET tight ${i} NX PX 9000\nSET tight other NX PX 9000\nDEL tight`,
    );
  await session.script("for i = 0, 49 do redis.call('del', 'filler:' .. i, 'team:' .. i) end");
  await session.option('quota-backend-bytes', 0);
  await disarm(session);
}

async function trackedChanges(session: Session): Promise<void> {
  await session.admin('/api/tracked', { protocol: 'redis', prefix: 'settings/' });
  await session.admin('/api/tracked', { protocol: 'zookeeper', prefix: '/app/' });
  await session.plain('SET settings/a 1\nSET settings/a 1\nSET settings/a 2\nDEL settings/a');
  await session.zookeeper.call(Op.create, body.create('/app/setting', 'a'));
}

export async function workload(session: Session): Promise<void> {
  const { level } = session;
  for (const part of [etcdKeys, znodes, values, scripts, largeValues, locks]) await part(session);
  await fullStore(session);
  if (level >= 2) await disarm(session);
  await etcdHistory(session);
  if (level >= 3) await bridges(session);
  if (level >= 4) await tenants(session);
  if (level >= 4) await etcdHistory(session);
  if (level >= 3) await consulKeys(session);
  if (level >= 7) await trackedChanges(session);
  await setTimeout(1000);
}

/** Uses what the earlier release has left. */
export async function afterUpgrade(session: Session): Promise<void> {
  await repeat(session, 3, "redis.call('set', 'settings/' .. i, i)");
  await session.plain('LOCK RELEASE team:lock owner\nDEL team:plain\nLOCK RELEASE left first');
  if (secrets.has('locker')) {
    await session.admin('/api/tenants', { action: 'set', name: 'locker', quotaBytes: 200_000 });
    await fillWithLocks(session, 'later');
  }
  await session.etcd.put('history/large', 'small');
  await session.zookeeper.call(Op.setData, body.setData('/app', 'upgraded'));
}
