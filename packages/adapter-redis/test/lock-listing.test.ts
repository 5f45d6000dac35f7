import { expect, it } from 'vitest';
import { redisAdapter } from '../src/index.ts';
import { connected } from './connected.ts';

it('lists locks one record per step, each once although they change hands meanwhile', async () => {
  const { server, client } = await connected();
  const names = Array.from({ length: 100 }, (_, i) => `lock-${i}`).sort();
  const takeAll = async (owner: string) => {
    await client.call('DEL', ...names);
    await Promise.all(names.map((name) => client.call('SET', name, owner, 'PX', '9000')));
  };
  await takeAll('first');
  const work = redisAdapter.listLocks(server.replica.state, 0);
  let step = work.next();
  for (let steps = 0; step.done !== true; step = work.next()) {
    if (++steps % 10 === 0 && steps <= 50) await takeAll('second');
  }
  expect(step.value.map(({ name }) => name)).toEqual(names);
  expect(new Set(step.value.map(({ holder }) => holder))).toEqual(new Set(['first', 'second']));
});
