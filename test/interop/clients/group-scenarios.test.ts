// What every client does as an instance of a group. Who gets which partition is decided by the
// cluster, and tested in packages/controller.
import { describe, expect, it } from 'vitest';
import { LONG, useMember } from '../../../packages/client/test/harness.ts';
import { type Connect, type GroupOptions, LANGUAGES, WORK_ERROR } from './programs.ts';
import { heldBy, reach, settle } from './shares.ts';
import { useStage } from './stage.ts';

const member = useMember();

describe.each(LANGUAGES)('a group in $language', ({ command, has }) => {
  let name: string;
  const { connect, queued, remove } = useStage(command, member, (next) => {
    name = next;
  });
  async function join(options: GroupOptions, more: Partial<Connect> = {}) {
    const client = await connect(more);
    return { ...client, ...client.share(options) };
  }
  const offers = () => `${name}.group/instances`;
  const values = async (lock: string) =>
    (await member.queue(lock)).map(({ value }) => JSON.parse(`${value}`));
  const reports = () => values(`${name}.group/reports`);
  const partitionsOf = async (instance: Parameters<typeof heldBy>[0]) =>
    (await heldBy(instance)).map(({ subject }) => subject).sort();

  it('lets a partition that moves finish its work first, and leaves the other alone', async () => {
    const first = await join({ partitions: 2, onStop: 'stay' });
    const before = await settle([first], 2);
    const second = await join({ partitions: 2 });
    await expect.poll(() => heldBy(first)).toHaveLength(1);
    const moving = (await first.turns()).find(({ flags }) => flags !== 'valid')!;
    expect(moving.flags).toBe('stopping valid');
    await queued(2, `${name}.partition/${moving.subject}`);
    await reach(second);
    await first.end('return', moving.subject);
    const after = await settle([first, second], 2);
    expect(before.filter((token) => !after.includes(token))).toEqual([moving.token]);
  });

  it('signals a moving partition after the grace, and no other', async () => {
    const first = await join({ partitions: 2, onStop: 'stay' }, { grace: 1 });
    await settle([first], 2);
    await join({ partitions: 2 });
    const flags = async () => (await first.turns()).map((turn) => turn.flags).sort();
    await expect.poll(flags).toEqual(['stopping signal', 'valid']);
  });

  it.each(['close', 'cancel'] as const)(
    'keeps its locks after a %s, until its work ends',
    async (how) => {
      const first = await join({ partitions: 1, onStop: 'stay' });
      await settle([first], 1);
      const leaving = first[how]();
      const isSignalled = how === 'cancel' && has.includes('cancelled work');
      await reach(first, { flags: isSignalled ? 'stopping signal valid' : 'stopping valid' });
      const next = await join({ partitions: 1 });
      await queued(2, `${name}.partition/0`);
      await first.endsWith('pending');
      await first.end();
      await leaving;
      await first.endsWith('ok');
      await settle([next], 1);
      await queued(1, offers());
    },
  );

  it('starts work again that fails, returns or is lost, and reports only failures', async () => {
    const only = await join({ partitions: 5 });
    const before = await settle([only], 5);
    await only.end('throw', 0);
    await only.end('fatal', 1);
    await only.end('return', 2);
    await remove(0, `${name}.partition/3`);
    const failures = async () => (await reports())[0]?.failures;
    await expect.poll(failures).toEqual({ 0: 1, 1: 1 });
    expect((await reports())[0].error).toContain(WORK_ERROR);
    await expect.poll(only.turns).toHaveLength(9);
    const after = await settle([only], 5);
    expect(after.map((token, at) => token > before[at]!)).toEqual([true, true, true, true, false]);
    await only.end('return', 0);
    await expect.poll(failures).toEqual({ 1: 1 });
  });

  it('reports work that outlasts its hold as failing, until it ends', async () => {
    const first = await join({ partitions: 2, onStop: 'stay', ttl: 5000 }, { grace: 1 });
    await settle([first], 2);
    const second = await join({ partitions: 2 });
    await expect.poll(() => heldBy(first)).toHaveLength(1);
    const [kept] = await partitionsOf(first);
    // One partition comes back to its old work, and the other has never left.
    await second.close();
    await remove(0, `${name}.partition/${kept}`);
    const hanging = { failures: { 0: 2, 1: 2 }, error: expect.stringContaining('goes on') };
    await expect.poll(reports).toMatchObject([hanging]);
    await first.end('return', 0);
    await first.end('return', 1);
    await settle([first], 2);
    await expect.poll(async () => (await reports())[0].failures).toEqual({});
  });

  it('loses its partitions to another instance if its work always fails', async () => {
    const failing = await join({ partitions: 4, endings: Array(200).fill('throw') });
    await expect.poll(async () => (await failing.turns()).length).toBeGreaterThanOrEqual(4);
    await settle([await join({ partitions: 4 })], 4);
    await failing.endsWith('pending');
  });

  it('stops, and offers itself with a new id, after it has lost its offer', async () => {
    const only = await join({ partitions: 2 });
    await settle([only], 2);
    const [before] = await only.instances();
    await remove(0, offers());
    await expect.poll(only.turns).toHaveLength(4);
    await settle([only], 2);
    expect(await only.instances()).toEqual([
      { ...before, id: expect.not.stringMatching(before!.id) },
    ]);
  });

  it('answers when it is asked, and gets its partitions back by its name', async () => {
    const [ann, bob] = [
      await join({ partitions: 6, instance: 'ann' }),
      await join({ partitions: 6, instance: 'bob' }),
    ];
    await expect.poll(reports).toMatchObject([{ answer: 3 }, { answer: 3 }]);
    const offered = { partitions: 6, ttl: LONG.ttl, reports: true };
    expect(await values(offers())).toMatchObject([offered, offered]);
    await settle([ann, bob], 6);
    const [ofAnn, ofBob] = [await partitionsOf(ann), await bob.turns()];
    await ann.close();
    const again = await join({ partitions: 6, instance: 'ann' });
    await expect.poll(() => partitionsOf(again)).toEqual(ofAnn);
    expect(await bob.turns()).toEqual(ofBob);
  });

  it('lists and follows the instances, with their values and shares', async () => {
    const observer = await connect();
    expect(await observer.instances()).toEqual([]);
    expect(await observer.watchedInstances()).toEqual([]);
    const value = '10.0.0.7:80 "é" <b>';
    const first = await join({ partitions: 3, owner: 'web-1', value });
    const alone = [{ id: expect.any(String), owner: 'web-1', value, partitions: [0, 1, 2] }];
    await expect.poll(observer.watchedInstances).toEqual(alone);
    expect(await observer.instances()).toEqual(alone);
    await join({ partitions: 3, owner: 'web-2' });
    await first.close();
    const next = [{ owner: 'web-2', value: '', partitions: [0, 1, 2] }];
    await expect.poll(observer.watchedInstances).toMatchObject(next);
  });

  it('is refused with a wrong number or another one, and disturbs nobody', async () => {
    const first = await join({ partitions: 4 });
    const before = await settle([first], 4);
    for (const partitions of [0, 65_537]) await (await join({ partitions })).endsWith('invalid');
    const wrong = await join({ partitions: 8 });
    await wrong.endsWith('RefusedError');
    await reach(wrong);
    await queued(1, offers());
    expect(await settle([first], 4)).toEqual(before);
  });
});
