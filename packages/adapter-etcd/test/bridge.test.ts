import { SINCE } from '@lockstep/model';
import { type BindOutcome, encodeBind, encodeRaiseFeatureLevel } from '@lockstep/state-machine';
import { afterEach, describe, expect, it } from 'vitest';
import { ETCD } from '../src/state/keyspace.ts';
import { etcdPlace } from '../src/state/locks/bridge.ts';
import { ELECTION, KV, LEASE, LOCK } from '../src/wire/api.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

const LENIENT = SINCE.strictBridges - 1;
const DENIED = '7 etcdserver: permission denied';
const [A, B] = [0x1an, 0x1bn];

let server: EtcdFixture;
afterEach(() => server.close());

const submit = (command: Uint8Array): Promise<{ result?: unknown }> =>
  new Promise((applied, failed) => server.replica.submit(command, { applied, failed } as never));

/** Contenders under `far` stand for another protocol's. */
async function bind(suffix: string): Promise<BindOutcome> {
  const places = ['job', 'far'].map((prefix) => ({
    keyspace: ETCD.id,
    location: prefix + suffix.replace('*', ''),
  }));
  return (await submit(encodeBind({ name: `job${suffix}`, places }))).result as BindOutcome;
}

async function open(level: number, suffix?: string): Promise<void> {
  server = await EtcdFixture.open({ featureLevel: SINCE.numberedContenders });
  await submit(encodeRaiseFeatureLevel(level));
  for (const ID of [A, B]) await server.call(LEASE.grant, { TTL: 60, ID });
  if (suffix !== undefined) await bind(suffix);
}

const put = (key: string, lease: bigint, value = '') =>
  server.refusal(KV.put, { key: b(key), value: b(value), lease });
const remove = (key: string) => server.call(KV.deleteRange, { key: b(key) });
const lastCause = () => server.replica.state.refusedClaims().at(-1)?.cause;
const unserved = (location: string, isPattern: boolean, limit = 10) =>
  etcdPlace.unserved!(server.replica.state, location, isPattern, limit).map(({ key }) => key);

function putInTxn(key: string, lease: bigint): Promise<string> {
  const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
  const success = [{ requestPut: { key: b(key), value: b(''), lease, ...flags } }];
  return server.refusal(KV.txn, { success });
}

describe.each([
  ['an exact name', '', 'job'],
  ['a pattern', '/*', 'job/7'],
])('under %s', (_, suffix, name) => {
  const far = name.replace('job', 'far');
  const claims: [string, bigint, RegExp][] = [
    [name, A, /python-etcd3/],
    [name, 0n, /python-etcd3/],
    [`${name}/leader`, A, /Patroni/],
    [`${name}/1a`, 0n, /not named after its lease/],
    [`${name}/0`, 0n, /not named after its lease/],
    [`${name}/1b`, A, /not named after its lease/],
    [`${name}/write/1700000000`, A, /RWMutex|not named after its lease/],
  ];

  it('refuses every key that does not follow the queue', async () => {
    await open(SINCE.strictBridges, suffix);
    for (const [key, lease, cause] of claims) {
      expect([await put(key, lease), await putInTxn(key, lease)], key).toEqual([DENIED, DENIED]);
      expect(lastCause()).toMatch(cause);
    }
    expect(await put('jobs', A)).toBe('no error');
  });

  it('queues the numbered keys of one lease, from their level on', async () => {
    await open(SINCE.numberedContenders - 1, suffix);
    expect(await put(`${name}/1a-1`, A)).toBe(DENIED);
    await submit(encodeRaiseFeatureLevel(SINCE.numberedContenders));
    for (const last of ['1a-1', '1a-2']) expect(await put(`${name}/${last}`, A)).toBe('no error');
    for (const last of ['1b-1', '1a-', '1a-x'])
      expect(await put(`${name}/${last}`, A)).toBe(DENIED);
    const mirrors = await server.call(KV.range, { key: b(`${far}/`), rangeEnd: b(`${far}0`) });
    expect(mirrors.count).toBe(2);
  });

  it('takes them below the strict level, and lists them for doctor', async () => {
    await open(LENIENT, suffix);
    const place = [`job${suffix.replace('*', '')}`, suffix !== ''] as const;
    await put(`${far}/1a`, A);
    for (const [key, lease] of claims) {
      expect(await put(key, lease)).toBe('no error');
      expect(unserved(...place)).toEqual([key]);
      await remove(key);
    }
    for (const [key, lease] of claims) await put(key, lease);
    expect(unserved(...place, 2)).toHaveLength(2);
  });

  it('queues the Mutex and Election recipes, and lets a leader proclaim', async () => {
    await open(SINCE.strictBridges, suffix);
    const { leader } = await server.call(ELECTION.campaign, { name: b(name), lease: A });
    await server.call(ELECTION.proclaim, { leader, value: b('new') });
    expect(await put(`${name}/${B}`, B)).toBe('no error');
    const shown = await server.call(KV.range, { key: b(`${far}/`), rangeEnd: b(`${far}0`) });
    expect(shown.count).toBe(2);
    expect(await put(`${name}/1a`, 0n)).toBe(DENIED);
  });

  it('keeps old keys, and everybody out while a single key holds', async () => {
    await open(LENIENT, suffix);
    await put(`${name}/leader`, A);
    await put(name, A);
    await submit(encodeRaiseFeatureLevel(SINCE.strictBridges));
    expect(await put(`${name}/leader`, A, 'again')).toBe('no error');
    expect([await put(`${far}/1b`, B), await put(`${name}/1b`, B)]).toEqual([DENIED, DENIED]);
    await remove(name);
    expect(await put(`${far}/1b`, B)).toBe('no error');
  });

  it('adds no bridge over a claim that it cannot queue', async () => {
    await open(SINCE.strictBridges);
    await put(name, A);
    expect(await bind(suffix)).toEqual({ kind: 'invalid', why: expect.stringMatching(/python/) });
  });
});

it('refuses a lock below an exact name, also one with a final slash', async () => {
  await open(SINCE.strictBridges, '');
  for (const name of ['job/', 'job/inner']) {
    expect(await server.refusal(LOCK.lock, { name: b(name), lease: A })).toMatch(
      /permission denied/,
    );
  }
});

it('refuses a contender that would wait for a nested lock', async () => {
  await open(SINCE.strictBridges, '/*');
  await server.call(LOCK.lock, { name: b('far/a/b'), lease: A });
  expect(await put('job/a/1b', B)).toBe(DENIED);
  expect(lastCause()).toMatch(/one lock below another/);
  await server.call(LEASE.revoke, { ID: A });
  expect(await put('job/a/1b', B)).toBe('no error');
});
