// @module-tag release

// A short round of the holders check. `.ci/long holders` plays 500 faults.
import { describe, expect, it } from 'vitest';
import { previousBuild, RELEASES } from '../../support/previous-build.ts';
import { isLong } from '../../support/rounds.ts';
import { pass } from '../../support/until.ts';
import { testsWithFile } from '../consul/servers.ts';
import { check, plan, type Result, type Round, SHORT_AGE } from './check.ts';
import { type Contender, LIMIT_MS } from './contender.ts';
import { Contest } from './contest.ts';
import { LIBRARIES } from './libraries.ts';
import { lockstep } from './service.ts';
import { HAPROXY, WAYS } from './ways.ts';

const libraries = LIBRARIES.filter((each) => (isLong || !each.isLong) && testsWithFile(each.file));

const ways = WAYS.filter((way) => way !== 'balancer' || testsWithFile(HAPROXY));

/** All libraries have the short limit, so that short faults reach it. */
function run(rounds: readonly Round[], main?: string): Promise<Result[]> {
  const start = () => lockstep(main, {}, main === undefined ? SHORT_AGE : {});
  const limits = { redisLimits: { silentMs: LIMIT_MS, closingMs: LIMIT_MS }, patienceMs: 120_000 };
  return check({ start, clusters: 1, libraries, ways, rounds, ...limits, log: console.log });
}

it('no library has two holders, a stuck lock or a hole in a pipeline', async () => {
  const faults = ['reset', 'delay', 'freeze', 'pipeline'] as const;
  const rounds = faults.map(
    (fault): Round => ({ fault, ms: 2500, victim: 0, successor: 'releaser' }),
  );
  const results = await run(rounds);
  expect(results).toHaveLength(rounds.length * libraries.length);
  expect(results.filter(({ overlaps, stuck, holes }) => overlaps + stuck + holes > 0)).toEqual([]);
});

it.runIf(isLong).for(['0.5.0', '0.7.0'])(
  'finds two holders in release %s',
  { timeout: 900_000 },
  async (release, { skip }) => {
    const { main, missing } = previousBuild(RELEASES.find(({ version }) => version === release));
    skip(main === undefined, missing);
    const results = await run(plan(1, 25), main);
    expect(results.some(({ overlaps }) => overlaps > 0)).toBe(true);
  },
);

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
