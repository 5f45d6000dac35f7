// What every client promises of shared work.
import { describe, expect, it } from 'vitest';
import { useMember } from '../../../packages/client/test/harness.ts';
import { type GroupOptions, RECIPE_LANGUAGES, type Turn } from './programs.ts';
import { heldBy, settle } from './shares.ts';
import { useStage } from './stage.ts';

const member = useMember();

describe.each(RECIPE_LANGUAGES)('a group in $language', ({ command }) => {
  let name: string;
  const { connect, queued, remove } = useStage(command, member, (next) => {
    name = next;
  });
  async function join(options: GroupOptions) {
    const client = await connect();
    return { ...client, ...client.share(options) };
  }
  const reach = (turns: () => Promise<Turn[]>, expected: Partial<Turn>[]) =>
    expect.poll(turns).toMatchObject(expected);

  it('shares evenly, and moves only what a join or an exit needs', async () => {
    const instances = [await join({ partitions: 13 })];
    let before = await settle(instances, 13);
    async function moves(): Promise<number> {
      const tokens = await settle(instances, 13);
      const moved = tokens.filter((token, partition) => token !== before[partition]);
      expect(tokens.every((token, partition) => token >= before[partition]!)).toBe(true);
      before = tokens;
      return moved.length;
    }
    for (const least of [6, 4, 3]) {
      instances.push(await join({ partitions: 13 }));
      expect(await moves()).toBe(least);
    }
    for (const how of ['close', 'cancel'] as const) {
      const leaver = instances.shift()!;
      const { length } = await heldBy(leaver);
      await leaver[how]();
      await leaver.endsWith('ok');
      expect(await moves()).toBe(length);
    }
  });

  it('lets a partition that moves finish its work first', async () => {
    const first = await join({ partitions: 2, onStop: 'stay' });
    await settle([first], 2);
    const second = await join({ partitions: 2 });
    await queued(2, `${name}.partition/1`);
    const flags = async () => (await first.turns()).sort((a, b) => a.subject - b.subject);
    await reach(flags, [{ flags: 'valid' }, { flags: 'stopping valid' }]);
    expect(await second.turns()).toEqual([]);
    await first.end('return', 1);
    await reach(second.turns, [{ subject: 1, flags: 'valid' }]);
  });

  it('keeps a spare instance, which takes over', async () => {
    const first = await join({ partitions: 1 });
    const [token] = await settle([first], 1);
    const spare = await join({ partitions: 1 });
    await queued(2, `${name}.group/instances`);
    expect(await settle([first, spare], 1)).toEqual([token]);
    await first.close();
    await settle([spare], 1);
  });

  it('starts work again that fails, returns or is lost, and leaves the rest alone', async () => {
    const only = await join({ partitions: 4 });
    const before = await settle([only], 4);
    await only.end('throw', 0);
    await only.end('return', 1);
    await remove(0, `${name}.partition/2`);
    await expect.poll(only.turns).toHaveLength(7);
    const after = await settle([only], 4);
    expect(after.map((token, at) => token > before[at]!)).toEqual([true, true, true, false]);
  });

  it('stops and joins again after it has lost its place', async () => {
    const only = await join({ partitions: 2 });
    await settle([only], 2);
    await remove(0, `${name}.group/instances`);
    await expect.poll(only.turns).toHaveLength(4);
    await settle([only], 2);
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

  it('refuses an instance with another number of partitions, and disturbs nobody', async () => {
    const first = await join({ partitions: 4 });
    const before = await settle([first], 4);
    const wrong = await join({ partitions: 8 });
    await wrong.endsWith('RefusedError');
    expect(await wrong.turns()).toEqual([]);
    await queued(1, `${name}.group/instances`);
    expect(await settle([first], 4)).toEqual(before);
  });

  it('changes the number only after all work on the old partitions has ended', async () => {
    const old = await join({ partitions: 1, onStop: 'stay' });
    await settle([old], 1);
    const closing = old.close();
    await queued(0, `${name}.group/instances`);
    const next = await join({ partitions: 3 });
    await queued(1, `${name}.group/instances`);
    // These round trips give a client that does not wait the time to write its plan.
    for (let round = 0; round < 20; round++) await next.instances();
    const ended = await next.put(`${name}-ended`, '');
    await old.end();
    await closing;
    expect(Math.min(...(await settle([next], 3)))).toBeGreaterThan(Number(ended));
  });

  it('replaces a plan that a frozen instance should have written', async () => {
    const frozen = await member.connect();
    const owner = JSON.stringify({ partitions: 4, owner: 'frozen', value: '' });
    const hold = await frozen.lock(`${name}.group/instances/0000000000000000`, {
      owner,
      ttl: 120_000,
    });
    const live = await join({ partitions: 4 });
    await expect.poll(() => heldBy(live)).toHaveLength(2);
    await hold.release();
    await settle([live], 4);
  });

  it('refuses a wrong number, and a plan that it does not understand', async () => {
    for (const partitions of [0, -1, 65_537])
      await (await join({ partitions })).endsWith('invalid');
    await member.put(`${name}.group/plan`, '{"partitions":2,"shares":{"a":[2]}}');
    await (await join({ partitions: 2 })).endsWith('RefusedError');
    await queued(0, `${name}.group/instances`);
  });
});
