import { expect, it } from 'vitest';
import { Holds } from '../../../tools/checker/src/index.ts';
import { pass } from '../../support/until.ts';
import { Contest } from './contest.ts';

/** Plays on a lock in memory, whose owner the fault replaces. */
async function violationsWith(ownerAfter: string, patienceMs: number): Promise<string[]> {
  let owner = '';
  const callers = ['a', 'b'].map((id) => ({
    id,
    async ask(request: string) {
      if (request.startsWith('acquire')) owner ||= id;
      else if (owner === id) owner = '';
      return owner === id;
    },
  }));
  const found: string[] = [];
  const referee = { holds: new Holds(), note() {}, violated: (text: string) => found.push(text) };
  const contest = new Contest(
    referee,
    { door: 'redis', key: 'k', leaseMs: 1, patienceMs },
    callers,
  );
  await contest.begin();
  const healed = pass(0).then(() => {
    owner = ownerAfter;
  });
  await contest.play('releaser', healed);
  return [...found, ...referee.holds.violations()];
}

it('reports a late release as two holders', async () => {
  expect(await violationsWith('', 60_000)).toEqual(['two holders of k: A and B']);
});

it('reports an owner that has gone as a stuck lock', async () => {
  expect(await violationsWith('gone', 3000)).toEqual(['k is stuck']);
});
