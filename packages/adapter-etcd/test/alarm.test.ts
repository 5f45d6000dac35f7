import { encodeRaiseFeatureLevel, encodeSetOption, QUOTA_OPTION } from '@lockstep/state-machine';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { AlarmRequest_AlarmAction, AlarmType } from '../src/gen/rpc.ts';
import { KV, LEASE, MAINTENANCE } from '../src/wire/api.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

const NO_SPACE = '8 etcdserver: mvcc: database space exceeded';
const { ACTIVATE, DEACTIVATE, GET } = AlarmRequest_AlarmAction;

describe('alarms', () => {
  let fixture: EtcdFixture;
  beforeEach(async () => {
    fixture = await EtcdFixture.open({ featureLevel: 2 });
    fixture.replica.submit(encodeRaiseFeatureLevel(2));
  });
  afterEach(() => fixture.close());

  const alarms = async (
    action: AlarmRequest_AlarmAction = GET,
    alarm: AlarmType = AlarmType.NONE,
    memberID = 0n,
  ) => (await fixture.call(MAINTENANCE.alarm, { action, alarm, memberID })).alarms;
  const put = (key: string, value = Buffer.alloc(1000)) => ({ key: b(key), value });

  it('NOSPACE comes with a quota used up, and goes with the space', async () => {
    await fixture.call(LEASE.grant, { ID: 5n, TTL: 100 });
    await fixture.call(KV.put, { ...put('kept'), lease: 5n });
    fixture.replica.submit(encodeSetOption(QUOTA_OPTION.name, 3000));
    for (let i = 0; i < 3; i++) await fixture.call(KV.put, put(`k${i}`)).catch(() => undefined);
    expect(await fixture.refusal(KV.put, put('over'))).toBe(NO_SPACE);
    expect(await fixture.refusal(LEASE.grant, { ID: 6n, TTL: 100 })).toBe(NO_SPACE);
    const request = {
      requestPut: {
        ...put('over'),
        lease: 0n,
        prevKv: false,
        ignoreValue: false,
        ignoreLease: false,
      },
    };
    expect(await fixture.refusal(KV.txn, { failure: [request] } as never)).toBe(NO_SPACE);
    const removal = { requestDeleteRange: { key: b('kept'), rangeEnd: b(''), prevKv: false } };
    expect(await fixture.refusal(KV.txn, { success: [removal, request] } as never)).toBe(NO_SPACE);
    expect((await fixture.call(KV.range, { key: b('kept') })).kvs).toHaveLength(1);
    const raised = [{ alarm: AlarmType.NOSPACE, memberID: 0xfeedn }];
    expect(await alarms()).toEqual(raised);
    expect(await alarms(GET, AlarmType.CORRUPT)).toEqual([]);
    expect(await alarms(DEACTIVATE, AlarmType.NOSPACE, 0xfeedn)).toEqual(raised);
    const status = await fixture.call(MAINTENANCE.status);
    expect(status.errors).toEqual(['memberID:65261 alarm:NOSPACE ']);
    expect(status.dbSizeQuota).toBe(3000);
    const health = (query = '') =>
      fetch(`http://127.0.0.1:${fixture.handle.port}/health${query}`).then(({ status }) => status);
    expect(await health()).toBe(503);
    expect(await health('?exclude=NOSPACE')).toBe(200);
    // What frees space passes: reading, deleting, revoking, compacting.
    await fixture.call(KV.deleteRange, { key: b('k'), rangeEnd: b('l') });
    await fixture.call(LEASE.revoke, { ID: 5n });
    const { header } = await fixture.call(KV.range, { key: b('kept') });
    await fixture.call(KV.compact, { revision: header!.revision });
    await expect.poll(() => alarms()).toEqual([]);
    await fixture.call(KV.put, put('again'));
  });

  it('are raised and taken back by hand', async () => {
    const mine = [AlarmType.CORRUPT, 7n] as const;
    expect(await alarms(DEACTIVATE, ...mine)).toEqual([]);
    expect(await alarms(ACTIVATE, ...mine)).toEqual([{ alarm: AlarmType.CORRUPT, memberID: 7n }]);
    expect(await fixture.refusal(KV.put, put('a'))).toBe('15 etcdserver: corrupt cluster');
    expect(await fixture.refusal(KV.deleteRange, put('a'))).toContain('corrupt');
    expect((await fixture.call(KV.range, { key: b('a') })).count).toBe(0);
    const ready = await fetch(`http://127.0.0.1:${fixture.handle.port}/readyz`);
    const lines = await ready.text();
    expect([ready.status, lines]).toEqual([503, expect.stringContaining('[-]data_corruption')]);
    expect(await alarms(DEACTIVATE, ...mine)).toHaveLength(1);
    await fixture.call(KV.put, put('a'));
    await alarms(ACTIVATE, AlarmType.NOSPACE, 7n);
    expect(await fixture.refusal(KV.put, put('a'))).toBe(NO_SPACE);
    await fixture.call(KV.deleteRange, { key: b('a') });
  });
});
