// A short round of the ordinary day. `.ci/long ordinary-day` plays 300 disturbances.
import { describe, expect, it } from 'vitest';
import { previousBuild, RELEASES } from '../../../support/previous-build.ts';
import { isLong } from '../../../support/rounds.ts';
import { testsWithFile } from '../../consul/servers.ts';
import type { Listener } from '../../drivers/driver.ts';
import { lockstep } from '../service.ts';
import { HAPROXY, WAYS, type Way } from '../ways.ts';
import { Copy } from './copy.ts';
import { ordinaryDay } from './day.ts';
import type { Disturbance } from './disturbances.ts';
import type { Report } from './findings.ts';
import { Jobs } from './jobs.ts';
import { LIBRARIES } from './libraries.ts';

const ROUND: readonly Disturbance[] = [
  { kind: 'pause', victim: 1, ms: 900 },
  { kind: 'slow syncs', victim: 2, ms: 900 },
  { kind: 'pause', victim: 0, ms: 900 },
  { kind: 'leader transfer', victim: 1, ms: 0 },
  { kind: 'lossy network', victim: 1, ms: 0 },
  { kind: 'pause', victim: 2, ms: 900 },
];
/** With a pause on top, this stays below every time limit of the members and of these libraries. */
const STALL_MS_MAX = 2000;

/** A busy machine must not fail the round, so elections wait longer, and a long stall ends the count. */
async function shortRound(main?: string, disturbances = ROUND): Promise<string[]> {
  const { findings } = await ordinaryDay({
    start: () => lockstep(main, { LOCKSTEP_ELECTION_TIMEOUT: '5s' }),
    libraries: LIBRARIES.filter((each) => !each.isLong && testsWithFile(each.file)).map((each) => ({
      ...each,
      recipes: each.recipes.filter(({ isHeavy }) => !isHeavy),
    })),
    ways: WAYS.filter((way) => way !== 'balancer' || testsWithFile(HAPROXY)),
    disturbances,
    firstBurst: 9600,
    patienceMs: 90_000,
    log: console.log,
  });
  return findings
    .filter(({ stallMs }) => stallMs < STALL_MS_MAX)
    .map(({ program, way, kind, text }) => `${program}, ${way}: ${kind} ${text}`);
}

it('no program notices a slow moment', async () => {
  expect(await shortRound()).toEqual([]);
});

it.runIf(isLong)('finds refused writes in release 0.6.0', async ({ skip }) => {
  const { main, missing } = previousBuild(RELEASES.find(({ version }) => version === '0.6.0'));
  skip(main === undefined, missing);
  expect(await shortRound(main)).toContainEqual(expect.stringMatching(/^ioredis INCR.*held up/));
});

it.runIf(isLong)(
  'finds refused releases in release 0.7.0',
  { timeout: 900_000 },
  async ({ skip }) => {
    const { main, missing } = previousBuild(RELEASES.find(({ version }) => version === '0.7.0'));
    skip(main === undefined, missing);
    const found = await shortRound(main, Array(40).fill(ROUND[0]));
    expect(found).toContainEqual(expect.stringMatching(/^clientv3 busy-lock, all: left-taken/));
  },
);

describe('the count', () => {
  function queueProgram(way: Way = 'one') {
    const found: string[] = [];
    const report: Report = (kind, text, isAtRestart) => {
      found.push(`${kind} ${text}${isAtRestart ? ' (restart)' : ''}`);
    };
    const jobs = new Jobs(report);
    let saw!: Listener;
    const attach = (listener: Listener) => {
      saw = listener;
      return { id: '0', ask: async () => true };
    };
    const copy = new Copy(0, way, { attach }, report, jobs);
    return { found, jobs, copy, saw };
  }

  it('has jobs that are repeated, failed or lost', () => {
    const { found, jobs, saw } = queueProgram();
    for (const event of ['started', 'finished', 'added'] as const) saw(event, 'good');
    for (const event of ['added', 'started', 'started', 'failed'] as const) saw(event, 'a');
    saw('added', 'b');
    jobs.reportLost();
    expect(found).toEqual(['repeated-job a', 'failed-job a', 'lost-job b was only added']);
  });

  it('has a copy without a step, and a worker without a job', async () => {
    const [idle, adding] = [queueProgram(), queueProgram()];
    await adding.copy.step();
    for (const { copy } of [idle, idle, adding]) copy.checkProgress(0);
    expect([...idle.found, ...adding.found]).toEqual([
      'stuck no step for 0 ms',
      'stuck no job for 0 ms',
    ]);
  });

  it('blames a restart only until the copy works again', async () => {
    const { found, copy, saw } = queueProgram();
    copy.nodeStops();
    await copy.step();
    saw('error', 'down');
    copy.nodeServes();
    await copy.step();
    saw('disconnect', 'of the worker');
    saw('started', 'a');
    saw('error', 'up');
    expect(found).toEqual([
      'error down (restart)',
      'disconnect of the worker (restart)',
      'error up',
    ]);
  });

  it("counts Redisson's resent acquire apart only while its master moves", () => {
    const { found, copy, saw } = queueProgram('all');
    saw('left-taken', 'the hold count is not 0');
    copy.masterMoves();
    saw('left-taken', 'the hold count is not 0');
    saw('left-taken', 'the release was not applied');
    expect(found).toEqual([
      'left-taken the hold count is not 0',
      'left-taken the hold count is not 0 (restart)',
      'left-taken the release was not applied',
    ]);
  });

  it('excuses only broken connections of a client with all addresses', () => {
    const { found, copy, saw } = queueProgram('all');
    copy.nodeStops();
    for (const event of ['disconnect', 'error', 'lost-hold', 'left-taken'] as const)
      saw(event, 'x');
    saw('error', 'etcdserver: no leader');
    expect(found).toEqual([
      'disconnect x (restart)',
      'error x (restart)',
      'lost-hold x',
      'left-taken x',
      'error etcdserver: no leader',
    ]);
  });
});
