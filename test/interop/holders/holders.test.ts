// A short round of the holders check. `.ci/long holders` plays 500 faults.
import { describe, expect, it } from 'vitest';
import { previousBuild, RELEASES } from '../../support/previous-build.ts';
import { isLong } from '../../support/rounds.ts';
import { pass } from '../../support/until.ts';
import { testsWithFile } from '../consul/servers.ts';
import { check, plan, type Results, type Round } from './check.ts';
import type { Contender } from './contender.ts';
import { Contest } from './contest.ts';
import { LIBRARIES } from './libraries.ts';
import { lockstep } from './service.ts';

const libraries = LIBRARIES.filter((each) => (isLong || !each.isLong) && testsWithFile(each.file));

function run(rounds: readonly Round[], main?: string): Promise<Results> {
  const start = () => lockstep(main);
  return check({ start, clusters: 1, libraries, rounds, patienceMs: 120_000, log: console.log });
}

it('no library has two holders or a stuck lock after a fault of the leader', async () => {
  const faults = ['reset', 'delay', 'freeze', 'kill'] as const;
  const rounds = faults.map(
    (fault): Round => ({ fault, ms: 2500, victim: 0, successor: 'releaser' }),
  );
  const clean = { faults: rounds.length, overlaps: 0, stuck: 0 };
  expect(await run(rounds)).toEqual(Object.fromEntries(libraries.map(({ name }) => [name, clean])));
});

it.runIf(isLong)('finds two holders in release 0.5.0', { timeout: 900_000 }, async ({ skip }) => {
  const { main, missing } = previousBuild(RELEASES.find(({ version }) => version === '0.5.0'));
  skip(main === undefined, missing);
  const results = Object.values(await run(plan(1, 24), main));
  expect(results.some(({ overlaps }) => overlaps > 0)).toBe(true);
});

describe('a contest', () => {
  /** Plays on a lock in memory, whose owner the fault replaces. */
  async function play(ownerAfter: string, patienceMs: number): Promise<Contest> {
    let owner = '';
    const contender = (own: string): Contender => ({
      async acquire() {
        owner ||= own;
        if (owner !== own) throw new Error('taken');
      },
      async release() {
        if (owner === own) owner = '';
      },
    });
    const contest = new Contest('lock', [contender('a'), contender('b')], patienceMs);
    await contest.begin();
    const healed = pass(0).then(() => {
      owner = ownerAfter;
    });
    await contest.play('releaser', healed);
    return contest;
  }

  it('reports a late release as an overlap', async () => {
    expect(await play('', 60_000)).toMatchObject({ hasOverlap: true, isStuck: false });
  });

  it('reports an owner that has gone as a stuck lock', async () => {
    expect(await play('gone', 3000)).toMatchObject({ hasOverlap: false, isStuck: true });
  });
});
