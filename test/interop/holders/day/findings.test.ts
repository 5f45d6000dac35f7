import { describe, expect, it } from 'vitest';
import type { Listener } from '../../drivers/driver.ts';
import type { Way } from '../ways.ts';
import { Copy } from './copy.ts';
import { type Client, restartExcuses } from './excuses.ts';
import { type Finding, judge, KINDS, type Kind, type Report } from './findings.ts';
import { Holders } from './holders.ts';
import { Jobs } from './jobs.ts';

const SURPLUS = 'the hold count is not 0';

function program(way: Way = 'one', name = 'Redisson-4 Lock') {
  const found: string[] = [];
  const report: Report = (kind, text, isExcused) => {
    found.push(`${kind} ${text}${isExcused ? ' (restart)' : ''}`);
  };
  const shared = { jobs: new Jobs(report), holders: new Holders(report) };
  const listeners: Listener[] = [];
  const attach = (listener: Listener) => ({
    id: `${listeners.push(listener)}`,
    ask: async () => true,
  });
  const client: Client = { program: name, way };
  const open = () => new Copy(0, client, { attach }, report, shared);
  return { found, jobs: shared.jobs, copy: open(), rival: open(), saw: listeners[0]! };
}

describe('the verdict', () => {
  const finding = (kind: Kind, stallMs: number): Finding => ({
    program: 'p',
    way: 'one',
    kind,
    text: 'x',
    isExcused: false,
    stallMs,
    crowdedMs: 0,
    restarts: 1,
  });

  it.each(KINDS)('is a failure for %s without a long stall', (kind) => {
    expect(judge([finding(kind, 1999)])).toEqual({ failures: [`p, one: ${kind} x`], doubts: [] });
  });

  it('is a failure for two holders after any stall', () => {
    expect(judge([finding('two-holders', 60_000)]).failures).toEqual(['p, one: two-holders x']);
  });

  it('keeps a finding after a stall as a doubt, and an earlier one as a failure', () => {
    expect(judge([finding('error', 0), finding('lost-hold', 2000)])).toEqual({
      failures: ['p, one: error x'],
      doubts: ['after a stall of 2000 ms, p, one: lost-hold x'],
    });
  });

  it.each([
    ['a short restart', 3000, 2900, 1, 0],
    ['a restart that a busy machine made long', 3001, 500, 0, 1],
    ['a restart on an overloaded machine', 20_000, 15_000, 0, 1],
    ['a restart that is long by itself', 4000, 500, 1, 0],
  ])('counts a finding in %s', (_, awayMs, starvedMs, failures, doubts) => {
    const verdict = judge([finding('lost-hold', 0)], [{ awayMs, starvedMs }]);
    expect([verdict.failures.length, verdict.doubts.length]).toEqual([failures, doubts]);
  });

  it('has a doubt once a node has waited half of the time for a processor', () => {
    const verdict = judge([1999, 2000].map((crowdedMs) => ({ ...finding('error', 0), crowdedMs })));
    expect(verdict).toEqual({
      failures: ['p, one: error x'],
      doubts: ['after a node waited 2000 ms of 4 s for a processor, p, one: error x'],
    });
  });

  it('does not blame a later restart for a finding', () => {
    const restarts = [0, 9000].map((ms) => ({ awayMs: ms, starvedMs: ms }));
    expect(judge([finding('error', 0)], restarts).failures).toEqual(['p, one: error x']);
  });
});

describe('two holders', () => {
  it.each([
    ['exclusive', 'exclusive'],
    ['exclusive', 'shared'],
    ['shared', 'exclusive'],
  ])('are found for %s and %s holds, also during a restart', (first, second) => {
    const { found, copy, rival } = program();
    for (const each of [copy, rival]) each.nodeStops();
    copy.saw('holds', first);
    rival.saw('holds', second);
    expect(found).toEqual(['two-holders copy 2 got the lock while copy 1 held it']);
  });

  it('are not found for readers that follow a writer', () => {
    const { found, copy, rival } = program();
    copy.saw('holds', 'exclusive');
    copy.saw('releases', 'exclusive');
    for (const each of [rival, copy]) each.saw('holds', 'shared');
    expect(found).toEqual([]);
  });
});

it.each<[string, Way, Kind, string, boolean]>([
  ['Redisson-3 Lock', 'balancer', 'left-taken', `${SURPLUS} after a failed call`, true],
  ['Redisson-3 Lock', 'balancer', 'left-taken', `${SURPLUS} after unlock`, false],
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

it('a restart excuses a lock that Redisson leaves at its only node, unless it is long', () => {
  const client: Client = { program: 'Redisson-3 Lock', way: 'one' };
  const excuses = (ms: number) =>
    restartExcuses(client, 'left-taken', `${SURPLUS} after a failed call`, ms);
  expect([excuses(3000), excuses(3001)]).toEqual([true, false]);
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
    await adding.copy.step();
    for (const { copy } of [idle, idle, adding]) copy.checkProgress(0);
    expect([...idle.found, ...adding.found]).toEqual([
      'stuck no step for 0 ms',
      'stuck no job for 0 ms',
    ]);
  });

  it('blames a restart only until the copy works again', async () => {
    const { found, copy, saw } = program();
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
