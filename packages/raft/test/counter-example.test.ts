import { expect, it } from 'vitest';
import { Counter } from '../examples/counter/counter.ts';

function threeCounters() {
  const inFlight = [];
  const cutOff = new Set();
  const counters = [1, 2, 3].map((id) => new Counter(id, [1, 2, 3], (sent) => inFlight.push(sent)));
  const run = () => {
    for (let tick = 0; tick < 500; tick++) {
      for (const counter of counters) counter.tick();
      for (const message of inFlight) {
        const [from, to] = [counters[message.from - 1], counters[message.to - 1]];
        if (!cutOff.has(from) && !cutOff.has(to)) to.receive(message);
      }
      inFlight.length = 0;
    }
    return counters.find((counter) => counter.isLeader);
  };
  return { counters, cutOff, run };
}

it('counts on all members what the leader confirmed, and nothing that a minority accepted', async () => {
  const { counters, cutOff, run } = threeCounters();
  const first = run();
  const five = first.add(5);
  run();
  expect(await five).toBe(5);
  cutOff.add(first);
  const lost = first.add(100);
  const second = run();
  await expect(lost).rejects.toThrow('leadership was lost');
  await expect(first.add(1)).rejects.toThrow('not-leader');
  const eight = second.add(3);
  cutOff.clear();
  run();
  expect(await eight).toBe(8);
  expect(counters.map(({ value }) => value)).toEqual([8, 8, 8]);
});
