// The API reports a renewal only if the holder sent one during its hold.
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { expect, it, onTestFinished } from 'vitest';
import { LOCK } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { Etcd } from '../../../test/support/etcd.ts';
import { operatedMember } from './operated-member.ts';

async function open() {
  const member = await operatedMember([], {}, FEATURE_LEVEL);
  const holder = async (protocol: string) =>
    (await member.get(`lock?protocol=${protocol}&name=task`)).holders[0];
  return { ...member, holder };
}

it.each(['redis', 'bridge'])('a %s lock is renewed by a write that adds time', async (protocol) => {
  const { redis, run, clock, holder } = await open();
  if (protocol === 'bridge') await run('bridge', 'add', 'task');
  await redis('SET', 'task', 'w', 'NX', 'PX', 60_000);
  clock.advance(1000);
  expect(await holder(protocol)).toMatchObject({ leaseTtlMs: 60_000 });
  await redis('PEXPIRE', 'task', 30_000);
  expect(await holder(protocol)).not.toHaveProperty('renewedMsAgo');
  await redis('PEXPIRE', 'task', 60_000);
  clock.advance(2000);
  await redis('PEXPIRE', 'task', 30_000);
  expect(await holder(protocol)).toMatchObject({ renewedMsAgo: 2000 });
  await redis('DEL', 'task');
  await redis('SET', 'task', 'w', 'NX', 'PX', 60_000);
  expect(await holder(protocol)).not.toHaveProperty('renewedMsAgo');
});

it("a lease's renewal counts only after the grant", async () => {
  const { ports, clock, holder } = await open();
  const etcd = new Etcd(ports.etcd);
  onTestFinished(() => etcd.close());
  const lease = await etcd.grant(60);
  clock.advance(1000);
  await etcd.keepAlive(lease);
  await etcd.call(LOCK.lock, { name: Buffer.from('task'), lease });
  clock.advance(1000);
  expect(await holder('etcd')).not.toHaveProperty('renewedMsAgo');
  await etcd.keepAlive(lease);
  clock.advance(2000);
  expect(await holder('etcd')).toMatchObject({ renewedMsAgo: 2000 });
});
