// @module-tag change

// Orders of writes that real clients cannot be made to produce on request.
// test/interop/bridge/matrix/listing.ts compares the listing with the libraries themselves.
import { listEtcdLocks } from '@lockstep/adapter-etcd';
import { listZookeeperLocks } from '@lockstep/adapter-zookeeper';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { KV } from '../../../packages/adapter-etcd/src/wire/api.ts';
import {
  blockersOf,
  depthOf,
  lockClaim,
  semaphoreClaim,
} from '../../../packages/client/src/queue/claim.ts';
import { BodyReader, body, Op, ZooKeeper } from '../../../test/support/zookeeper.ts';
import { operatedMember } from './operated-member.ts';

async function viewed(protocol: string, name: string) {
  const member = await operatedMember();
  const zookeeper = await ZooKeeper.open(member.ports.zookeeper, 3_600_000);
  onTestFinished(() => zookeeper.close());
  const detail = () => member.get(`lock?protocol=${protocol}&name=${name}`);
  const names = (parties) =>
    parties.map((one) => one.identifier + (one.uncertain ? '?' : '')).join('');
  return {
    ...member,
    detail,
    /** The identifiers of the holders and of the waiters. */
    line: () => detail().then(({ holders, queue }) => `${names(holders)}|${names(queue)}`),
    story: async () =>
      (await detail()).history
        .map(({ kind }) => kind)
        .filter((kind) => kind !== 'queued')
        .reverse()
        .join(' '),
    deleteKey: (key: string) => member.etcd.call(KV.deleteRange, { key: Buffer.from(key) }),
    /** With data, the node is ephemeral and sequential. */
    create: async (path: string, data = '', flags = data ? 3 : 0) =>
      new BodyReader((await zookeeper.call(Op.create, body.create(path, data, flags))).body).text(),
    deleteNode: (path: string) => zookeeper.call(Op.delete, body.delete(path)),
  };
}

it.each(['', '-1'])(
  "etcd: agrees with our client's rule for any mix of contenders (LEASE%s), data and nested locks",
  async (suffix) => {
    const { etcd, detail, deleteKey, state } = await viewed('etcd', 'a');
    const claims = [
      lockClaim(['a'], {}),
      lockClaim(['a'], { shared: true }),
      semaphoreClaim('a', 2, {}),
    ];
    const step = fc.tuple(fc.nat(9), fc.constantFrom('a/', 'a/', 'a/', 'a/b/', 'a/data-'));
    const live = [];
    for (const [at, [number, prefix]] of (
      await fc.sample(step, { seed: 1, numRuns: 150 })
    ).entries()) {
      if (number < 2 * live.length) await deleteKey(live.splice(number >> 1, 1)[0].key);
      else {
        const claim = claims[(at >> 4) % 3];
        const lease = await etcd.grant(3600);
        const [key, value] = [
          prefix + lease.toString(16) + suffix,
          prefix === 'a/data-' ? 'data' : claim.value,
        ];
        const token = Number((await etcd.put(key, value, undefined, lease)).header.revision);
        live.push({ key, value: Buffer.from(value), token, claim: prefix === 'a/' && claim });
      }
      const counts = ({ key }) => suffix === '' || !key.startsWith('a/b/');
      const ahead = (index, claim) =>
        live.slice(0, index).filter(counts).reverse().slice(0, depthOf(claim));
      const holding = live.filter(
        ({ claim }, index) => claim && blockersOf(claim, ahead(index, claim)).length === 0,
      );
      const { holders, waiters } = await detail();
      expect(holders.map(({ token }) => token)).toEqual(holding.map(({ token }) => token));
      expect(waiters).toBe(live.filter(({ claim }) => claim).length - holding.length);
      // A new inspector, as after a restart.
      expect(listEtcdLocks(state).find(({ name }) => name === 'a')?.waiters ?? 0).toBe(waiters);
    }
  },
);

it('etcd: names the data that blocks a lock, and grants when all of it is gone', async () => {
  const { etcd, line, story, run, deleteKey } = await viewed('etcd', 'a');
  const puts = Array.from({ length: 300 }, (_, i) => etcd.put(`a/data/${i}`, ''));
  await Promise.all([...puts, etcd.put('a/settings', '')]);
  const lease = await etcd.grant(3600);
  await etcd.put(`a/${lease.toString(16)}`, 'w', undefined, lease);
  await etcd.call(KV.deleteRange, {
    key: Buffer.from('a/data/'),
    rangeEnd: Buffer.from('a/data0'),
  });
  expect([await line(), await story()]).toEqual(['|w', '']);
  expect((await run('locks')).out).toMatch(/\(none\).*blocked by.*a\/settings.*waits/s);
  expect((await run('inspect', 'a')).out).toContain("wait for 'a/settings'");
  await expect(run('unlock', 'a', '--force')).rejects.toThrow('has no holder');
  await deleteKey('a/settings');
  expect([await line(), await story()]).toEqual(['w|', 'granted']);
});

it('etcd: sees the data that came and went while a lock was free', async () => {
  const { etcd, deleteKey, line, get } = await viewed('etcd', 'a');
  const lease = await etcd.grant(3600);
  const key = `a/${lease.toString(16)}`;
  const lineOfNextHold = async () => {
    await etcd.put(key, 'w', undefined, lease);
    const seen = await line();
    await deleteKey(key);
    expect((await get('locks')).locks).toEqual([]);
    return seen;
  };
  expect(await lineOfNextHold()).toBe('w|');
  await etcd.put('a/settings', '');
  expect([await lineOfNextHold(), await lineOfNextHold()]).toEqual(['|w', '|w']);
  await deleteKey('a/settings');
  expect(await lineOfNextHold()).toBe('w|');
});

it("ZooKeeper: follows threads that reach a new Curator semaphore's gate together", async () => {
  const { create, deleteNode, line, story, get } = await viewed('zookeeper', '/s');
  for (const path of ['/s', '/s/locks', '/s/leases']) await create(path);
  const gates = [];
  for (const who of 'abc') gates.push(await create('/s/locks/x-lock-', who));
  const first = await create('/s/leases/x-lease-', 'a');
  expect(await line()).toBe('a|bc');
  await deleteNode(gates[0]);
  await create('/s/leases/x-lease-', 'b');
  await deleteNode(gates[1]);
  expect(await line()).toBe('ab|c');
  await create('/s/leases/x-lease-', 'c');
  expect((await get('locks')).locks).toMatchObject([{ name: '/s', waiters: 1 }]);
  await deleteNode(first);
  await deleteNode(gates[2]);
  expect([await line(), await story()]).toEqual(['bc|', 'granted granted released granted']);
});

it("ZooKeeper: follows Curator's downgrade, and doubts a reader of the writer's session", async () => {
  const { create, deleteNode, line, state } = await viewed('zookeeper', '/rw');
  await create('/rw');
  const writer = await create('/rw/x__WRIT__', 'a');
  await create('/rw/x__WRIT__', 'b');
  const reader = await create(writer.replace('WRIT', 'READ'), 'r', 1);
  expect(await line()).toBe('ar|b');
  await deleteNode(writer);
  expect(await line()).toBe('r|b');
  expect(listZookeeperLocks(state)[0].holder).toContain('READ');
  await deleteNode(reader);
  await create('/rw/x__READ__', 'c');
  expect(await line()).toBe('b|c?');
});

it('ZooKeeper: shows both holders when two libraries do not see each other', async () => {
  const { create, line } = await viewed('zookeeper', '/l');
  await create('/l');
  await create('/l/member-', 'm');
  await create('/l/x-lock-', 'c');
  await create('/l/x__lock__', 'k');
  await create(`/l/_c_${'f'.repeat(32)}-lock-`, 'g');
  expect(await line()).toBe('ck?|g');
});

it.each(['/l/0', '/l/old-lock-0000000000'])('ZooKeeper: Curator waits for %s', async (path) => {
  const { create, deleteNode, line, detail, story } = await viewed('zookeeper', '/l');
  for (const each of ['/l', path, '/l/settings']) await create(each);
  await create('/l/x-lock-', 'c');
  expect([await line(), (await detail()).blockedBy]).toEqual(['|c', path]);
  await deleteNode(path);
  expect([await line(), await story()]).toEqual(['c|', 'granted']);
});

it("Consul: a semaphore's holders are the live sessions in its JSON", async () => {
  const { consul, session, line, story, run, get } = await viewed('consul', 's/.lock');
  const flags = 'flags=16210313421097356768';
  const ids = await Promise.all([...'abc'].map((Name) => session({ Name, LockDelay: '0s' })));
  const [a, b, c] = ids;
  for (const id of ids) await consul(`PUT kv/s/${id}?${flags}&acquire=${id}`);
  for (const wrong of ['text', { Holders: null }]) await consul(`PUT kv/s/.lock?${flags}`, wrong);
  expect(await line()).toBe('|abc');
  await consul(`PUT kv/s/.lock?${flags}`, { Limit: 2, Holders: { [b]: true, [c]: true } });
  expect(await line()).toBe('bc|a');
  expect((await get('locks')).locks).toMatchObject([{ name: 's/.lock', waiters: 1 }]);
  await run('unlock', `s/${c}`, '--force');
  expect(await line()).toBe('b|a');
  await consul(`PUT kv/s/.lock?${flags}`, { Limit: 2, Holders: { [a]: true, [c]: true } });
  expect([await line(), await story()]).toEqual(['a|', 'granted granted forced released granted']);
});
