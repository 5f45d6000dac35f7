import { BinaryWriter } from '@lockstep/model';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { expect, it, onTestFinished } from 'vitest';
import { importNodesCommand } from '../../../packages/adapter-zookeeper/src/procedures/import.ts';
import { OPEN_ACL } from '../../../packages/adapter-zookeeper/src/state/acl.ts';
import { writeImportedNode } from '../../../packages/adapter-zookeeper/src/state/imported-node.ts';
import { body, Op, ZooKeeper } from '../../../test/support/zookeeper.ts';
import { sequenceAlarms } from '../src/adapters/zookeeper.ts';
import { operatedMember } from './operated-member.ts';

const [SEQUENTIAL, EPHEMERAL_SEQUENTIAL] = [2, 3];
const BAD_ARGUMENTS = -8;

/** A member on which `/order` has had that many children. */
async function aged(creates: number, level = FEATURE_LEVEL) {
  const member = await operatedMember([], {}, level);
  member.cluster.addCheck(() => sequenceAlarms(member.replica.state));
  const stat = { czxid: 1, mzxid: 1, pzxid: 1, ctime: 0, mtime: 0, version: 0, aversion: 0 };
  const writer = new BinaryWriter();
  writeImportedNode(writer, {
    ...stat,
    path: '/order',
    data: '',
    acl: OPEN_ACL,
    creates,
    owner: 0n,
  });
  await member.apply(importNodesCommand(writer.take()));
  const client = await ZooKeeper.open(member.ports.zookeeper);
  onTestFinished(() => client.close());
  const create = async (path = '/order/lock-', flags = EPHEMERAL_SEQUENTIAL) =>
    (await client.call(Op.create, body.create(path, '', flags))).error;
  const doctor = async () => {
    member.pass(1000);
    return (await member.run('doctor')).out.replace(/\s+/g, ' ');
  };
  return { client, create, doctor };
}

it('warns when half of the sequence numbers are used', async () => {
  const { create, doctor } = await aged(2 ** 30 - 1);
  expect(await doctor()).not.toContain('sequence numbers');
  expect(await create()).toBe(0);
  expect(await doctor()).toMatch(/\/order has used 50% of its sequence numbers.*create it again/);
});

it('refuses a contender that would sort before the holder, until the remedy', async () => {
  const { client, create, doctor } = await aged(2 ** 31 - 1);
  expect([await create(), await create()]).toEqual([0, BAD_ARGUMENTS]);
  expect(await client.children('/order')).toEqual(['lock-2147483647']);
  expect(await doctor()).toContain('/order has used 100% of its sequence numbers');
  for (const path of ['/order/lock-2147483647', '/order'])
    await client.call(Op.delete, body.delete(path));
  expect([await create('/order', 0), await create()]).toEqual([0, 0]);
  expect(await doctor()).not.toContain('sequence numbers');
});

it.each([
  ['a persistent node', SEQUENTIAL, FEATURE_LEVEL],
  ['a held level', EPHEMERAL_SEQUENTIAL, 6],
])('wraps as ZooKeeper does for %s', async (_, flags, level) => {
  const { client, create } = await aged(2 ** 31, level);
  await create('/order/n', flags);
  expect(await client.children('/order')).toEqual(['n-2147483648']);
});
