import { crc32c } from '@lockstep/model';
import { encodeRaiseFeatureLevel } from '@lockstep/state-machine';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { DowngradeRequest_DowngradeAction } from '../src/gen/rpc.ts';
import { ETCD } from '../src/state/keyspace.ts';
import { KV, MAINTENANCE } from '../src/wire/api.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

let fixture: EtcdFixture;
beforeEach(async () => {
  fixture = await EtcdFixture.open({ featureLevel: 2 });
  fixture.replica.submit(encodeRaiseFeatureLevel(2));
});
afterEach(() => fixture.close());

it('crc32c gives the check value of its definition', () => {
  expect(crc32c(b('123456789'))).toBe(0xe3069283);
  expect(crc32c(b('6789'), crc32c(b('12345')))).toBe(0xe3069283);
});

describe('hashes', () => {
  it('of a fresh store are those of etcd, and change with a key', async () => {
    const fresh = await fixture.call(MAINTENANCE.hashKV);
    expect(fresh).toMatchObject({ hash: 1084519789, compactRevision: -1, hashRevision: 1 });
    const before = await fixture.call(MAINTENANCE.hash);
    await fixture.call(KV.put, { key: b('a'), value: b('1') });
    expect((await fixture.call(MAINTENANCE.hashKV, { revision: 1 })).hash).toBe(fresh.hash);
    expect((await fixture.call(MAINTENANCE.hashKV)).hash).not.toBe(fresh.hash);
    expect((await fixture.call(MAINTENANCE.hash)).hash).not.toBe(before.hash);
  });

  it('are refused for revisions that are gone or to come', async () => {
    for (const value of ['1', '2', '3'])
      await fixture.call(KV.put, { key: b('a'), value: b(value) });
    await fixture.call(KV.compact, { revision: 3 });
    expect(await fixture.refusal(MAINTENANCE.hashKV, { revision: 2 })).toContain('been compacted');
    expect(await fixture.refusal(MAINTENANCE.hashKV, { revision: 5 })).toContain('future revision');
  });
});

it('a physical compaction is answered when the history is gone', async () => {
  const requestPut = {
    value: b('x'),
    lease: 0n,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  };
  for (let round = 0; round < 30; round++) {
    const success = Array.from({ length: 100 }, (_, i) => ({
      requestPut: { ...requestPut, key: b(`k${i}`) },
    }));
    await fixture.call(KV.txn, { success } as never);
  }
  const { state } = fixture.replica;
  const compacted = fixture.call(KV.compact, { revision: state.revision, physical: true });
  // The removal goes on with every entry; a cluster's leader makes them by itself.
  const ticking = setInterval(() => fixture.replica.tick(), 5);
  await compacted.finally(() => clearInterval(ticking));
  expect(state.compacting(ETCD)).toBe(false);
});

describe('Downgrade', () => {
  const { VALIDATE, ENABLE, CANCEL } = DowngradeRequest_DowngradeAction;
  const ask = (action: DowngradeRequest_DowngradeAction, version = '') =>
    fixture.call(MAINTENANCE.downgrade, { action, version });
  const info = async () => (await fixture.call(MAINTENANCE.status)).downgradeInfo;

  it('takes the minor release before, once', async () => {
    expect((await ask(VALIDATE, '3.5')).version).toBe('3.6');
    for (const version of ['3.4', '3.6', '3.7.0']) {
      await expect(ask(VALIDATE, version)).rejects.toThrow('invalid downgrade target version');
    }
    await expect(ask(ENABLE, 'x')).rejects.toThrow('wrong downgrade target version format');
    expect(await info()).toEqual({ enabled: false, targetVersion: '' });
    await ask(ENABLE, '3.5.0');
    expect(await info()).toEqual({ enabled: true, targetVersion: '3.5.0' });
    await expect(ask(VALIDATE, '3.5')).rejects.toThrow('has a downgrade job in progress');
    await ask(CANCEL);
    await ask(CANCEL);
    expect(await info()).toEqual({ enabled: false, targetVersion: '' });
  });
});
