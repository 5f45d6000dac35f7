import { expect, it } from 'vitest';
import { KV, LEASE } from '../src/wire/api.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

it('lists more leases, and more keys of a lease, than are encoded in one step', async () => {
  const fixture = await EtcdFixture.open();
  const ids = Array.from({ length: 600 }, (_, i) => BigInt(i + 1));
  const keys = ids.map((id) => `key-${id}`).sort();
  await Promise.all(
    ids.map((ID) => fixture.call(LEASE.grant, { ID, TTL: 100_000 - 100 * Number(ID) })),
  );
  await Promise.all(keys.map((key) => fixture.call(KV.put, { key: b(key), lease: 1n })));
  const { leases, header } = await fixture.call(LEASE.leases, {});
  expect(leases.map(({ ID }) => ID)).toEqual(ids.toReversed());
  expect(header?.revision).toBe(fixture.replica.state.revision);
  const answer = await fixture.call(LEASE.timeToLive, { ID: 1n, keys: true });
  expect(answer).toMatchObject({ ID: 1n, grantedTTL: 99_900 });
  expect(answer.keys.map((key) => Buffer.from(key).toString())).toEqual(keys);
  await fixture.close();
});
