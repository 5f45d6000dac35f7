// @module-tag release

// A short round of the ordinary day. `.ci/long ordinary-day` plays 300 disturbances.
import { expect, it } from 'vitest';
import { previousBuild, RELEASES } from '../../../support/previous-build.ts';
import { isLong } from '../../../support/rounds.ts';
import { testsWithFile } from '../../consul/servers.ts';
import { lockstep, type Service } from '../service.ts';
import { HAPROXY, WAYS } from '../ways.ts';
import { ordinaryDay } from './day.ts';
import type { Disturbance } from './disturbances.ts';
import { judge, type Verdict } from './findings.ts';
import { LIBRARIES, type Recipe } from './libraries.ts';

const ROUND: readonly Disturbance[] = [
  { kind: 'pause', victim: 1, ms: 900 },
  { kind: 'slow syncs', victim: 2, ms: 900 },
  { kind: 'pause', victim: 0, ms: 900 },
  { kind: 'leader transfer', victim: 1, ms: 0 },
  { kind: 'lossy network', victim: 1, ms: 0 },
  { kind: 'pause', victim: 2, ms: 900 },
];

/** A busy machine must not fail the round, so elections wait longer. */
async function shortRound(main?: string, disturbances = ROUND): Promise<Verdict> {
  const { findings } = await ordinaryDay({
    start: () => lockstep(main, { LOCKSTEP_ELECTION_TIMEOUT: '5s' }),
    libraries: LIBRARIES.filter((each) => !each.isLong && testsWithFile(each.file)).map((each) => ({
      ...each,
      recipes: each.recipes.filter(({ isHeavy }) => !isHeavy),
    })),
    ways: WAYS.filter((way) => way !== 'balancer' || testsWithFile(HAPROXY)),
    disturbances,
    toleratesCrowding: true,
    firstBurst: 9600,
    patienceMs: 90_000,
    log: console.log,
  });
  return judge(findings);
}

it('no program notices a slow moment', async ({ skip }) => {
  const { failures, doubts } = await shortRound();
  expect(failures).toEqual([]);
  skip(doubts.length > 0, `the round cannot be judged: ${doubts.join('; ')}`);
});

it.runIf(isLong)('finds refused writes in release 0.6.0', async ({ skip }) => {
  const { main, missing } = previousBuild(RELEASES.find(({ version }) => version === '0.6.0'));
  skip(main === undefined, missing);
  const { failures } = await shortRound(main);
  expect(failures).toContainEqual(expect.stringMatching(/^ioredis INCR.*held up/));
});

it.runIf(isLong)(
  'finds refused releases in release 0.7.0',
  { timeout: 900_000 },
  async ({ skip }) => {
    const { main, missing } = previousBuild(RELEASES.find(({ version }) => version === '0.7.0'));
    skip(main === undefined, missing);
    const { failures } = await shortRound(main, Array(40).fill(ROUND[0]));
    expect(failures).toContainEqual(expect.stringMatching(/^clientv3 busy-lock, all: left-taken/));
  },
);

it.runIf(isLong)('finds two holders of each lock, if its copies use two clusters', async () => {
  const isLock = ({ name, hasRivals }: Recipe) => hasRivals || name.endsWith('Lock');
  const libraries = LIBRARIES.filter(({ file }) => testsWithFile(file)).map((each) => ({
    ...each,
    recipes: each.recipes.filter(isLock).map((recipe) => ({ ...recipe, restMs: 100 })),
  }));
  const { findings } = await ordinaryDay({
    start: separateClusters,
    libraries,
    ways: ['one'],
    disturbances: Array(15).fill({ kind: 'pause', victim: 1, ms: 0 }),
    firstBurst: 0,
    patienceMs: 90_000,
    log: () => undefined,
  });
  const found = findings.filter(({ kind }) => kind === 'two-holders').map(({ program }) => program);
  const all = libraries.flatMap(({ name, recipes }) =>
    recipes.map((each) => `${name} ${each.name}`),
  );
  expect(new Set(found)).toEqual(new Set(all));
});

/** The third address of each protocol belongs to another cluster. */
async function separateClusters(): Promise<Service> {
  const [one, other] = [await lockstep(), await lockstep()];
  const protocols = ['etcd', 'zookeeper', 'redis', 'consul'] as const;
  const ports = protocols.map((each) => [each, one.ports[each]!.with(2, other.ports[each]![2]!)]);
  return { ...one, ports: Object.fromEntries(ports), stop: () => one.stop().finally(other.stop) };
}
