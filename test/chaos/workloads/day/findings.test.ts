import { describe, expect, it } from 'vitest';
import type { Way } from '../../ways.ts';
import { Copy } from './copy.ts';
import { restartExcuses } from './excuses.ts';
import { failuresOf, KINDS, type Kind, type Report } from './findings.ts';
import { Jobs } from './jobs.ts';

const SURPLUS = 'the hold count is not 0';

function program(way: Way = 'one', name = 'Redisson Lock') {
  const found: string[] = [];
  const report: Report = (kind, text, isExcused) => {
    found.push(`${kind} ${text}${isExcused ? ' (restart)' : ''}`);
  };
  const jobs = new Jobs(report);
  const copy = new Copy(0, { program: name, way }, report, jobs);
  return { found, jobs, copy, saw: copy.saw };
}

it.each([
  ['a quick machine', [], KINDS],
  ['a slow moment long before, and one later', [0, 105_000], KINDS],
  ['a slow moment just before', [99_000], ['wrong-data', 'lost-job', 'stuck']],
])('with %s, the run fails for the right findings', (_, slowMs, kinds) => {
  const findings = KINDS.map((kind) => ({
    who: 'p',
    kind,
    text: '',
    isExcused: false,
    atMs: 100_000,
  }));
  expect(failuresOf(findings, slowMs).map(({ kind }) => kind)).toEqual(kinds);
});

it.each<[string, Way, Kind, string, boolean]>([
  ['Redisson-3 Lock', 'balancer', 'left-taken', `${SURPLUS} after a failed call`, true],
  ['Redisson-3 Lock', 'balancer', 'left-taken', `${SURPLUS} after unlock`, false],
  ['Redisson-3 Lock', 'one', 'left-taken', `${SURPLUS} after a failed call`, true],
  ['Redisson-3 Lock', 'all', 'left-taken', `${SURPLUS} after a failed call`, false],
  ['Redisson-3 renewal', 'balancer', 'lost-hold', 'the read lock is gone', false],
  ['ioredis SET-NX', 'balancer', 'left-taken', 'no rival got the lock', false],
  ['ioredis INCR', 'balancer', 'error', 'CLUSTERDOWN', false],
  ['ioredis INCR', 'all', 'error', 'ERR the command may or may not have been applied', false],
  ['kazoo Lock', 'one', 'lost-hold', 'LOST', false],
  ['kazoo Lock', 'balancer', 'lost-hold', 'LOST', false],
  ['clientv3 Mutex', 'balancer', 'lost-hold', 'the session has ended', false],
])('a restart excuses %s (%s) %s "%s": %s', (program, way, kind, text, isExcused) => {
  expect(restartExcuses({ program, way }, kind, text)).toBe(isExcused);
});

describe('the count', () => {
  it.each([
    ['balancer', ' (restart)'],
    ['one', ''],
    ['all', ''],
  ] as const)('has the jobs that Celery loses or repeats with %s', (way, excuse) => {
    const { found, jobs, copy, saw } = program(way, 'Celery jobs');
    saw('dropped', 'early');
    for (const event of ['started', 'finished'] as const) saw(event, 'old');
    copy.nodeStops();
    saw('dropped', 'a');
    saw('added', 'b');
    saw('started', 'old');
    for (const event of ['started', 'started', 'started', 'finished'] as const) saw(event, 'c');
    jobs.reportLost();
    expect(found).toEqual([
      'repeated-job old',
      `repeated-job c${excuse}`,
      'repeated-job c',
      'lost-job early was only dropped',
      `lost-job a was only dropped${excuse}`,
      'lost-job b was only added',
    ]);
  });

  it('has jobs that are repeated, failed or lost', () => {
    const { found, jobs, saw } = program();
    for (const event of ['started', 'finished', 'added'] as const) saw(event, 'good');
    for (const event of ['added', 'started', 'started', 'failed'] as const) saw(event, 'a');
    saw('added', 'b');
    jobs.reportLost();
    expect(found).toEqual(['repeated-job a', 'failed-job a', 'lost-job b was only added']);
  });

  it('has a copy without a step, and a worker without a job', async () => {
    const [idle, adding] = [program(), program()];
    await adding.copy.step(async () => {});
    for (const { copy } of [idle, idle, adding]) copy.checkProgress(0);
    expect([...idle.found, ...adding.found]).toEqual([
      'stuck no step for 0 ms',
      'stuck no job for 0 ms',
    ]);
  });

  it('blames a restart only until the copy works again', async () => {
    const { found, copy, saw } = program();
    copy.nodeStops();
    await copy.step(async () => {});
    saw('error', 'down');
    copy.nodeServes();
    await copy.step(async () => {});
    saw('disconnect', 'of the worker');
    saw('started', 'a');
    saw('error', 'up');
    expect(found).toEqual([
      'error down (restart)',
      'disconnect of the worker (restart)',
      'error up',
    ]);
  });

  it("excuses a Sentinel client's disconnect only while its master moves", () => {
    const { found, copy, saw } = program('all');
    saw('disconnect', 'early');
    copy.masterMoves();
    saw('disconnect', 'moving');
    saw('error', 'moving');
    expect(found).toEqual(['disconnect early', 'disconnect moving (restart)', 'error moving']);
  });

  it('has every lock that a restart leaves taken, and one of its disconnects', () => {
    const { found, copy, saw } = program('balancer');
    copy.nodeStops();
    for (const event of ['disconnect', 'left-taken', 'disconnect', 'left-taken']) {
      saw(event, `${SURPLUS} after a failed call`);
    }
    expect(found.map((line) => line.split(' ')[0])).toEqual([
      'disconnect',
      'left-taken',
      'left-taken',
    ]);
  });

  it('excuses only broken connections of a client with all addresses', () => {
    const { found, copy, saw } = program('all');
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
