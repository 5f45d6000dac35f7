import { beforeEach, describe, expect, it } from 'vitest';
import { historyOf } from '../src/formats/job-history.ts';
import { drainKey } from '../src/formats/keys.ts';
import { START, World } from './world.ts';

const [SECOND, MINUTE, HOUR, DAY] = [1000, 60_000, 3_600_000, 86_400_000];
const HOURLY = { every: HOUR };

let world: World;
let runs: { hour: number; attempt: number; by: string }[];
beforeEach(() => {
  world = new World();
  runs = [];
});

const record = (name = 'report') => world.json(`${name}.job/record`);
const hours = () => runs.map(({ hour }) => hour);
const history = () => historyOf(world, 'report.job/');

/** An instance as the protocol has it. With the ending `undefined`, its work goes on until `end`. */
function join(id: string, terms: object = HOURLY, name = 'report') {
  const lease = world.grant();
  const [order, report, lock] = [`${name}.job/run/to-${id}`, `${name}.job/report`, `${name}/${id}`];
  let [token, begun] = [0, 0];
  const instance = {
    ending: 'succeeded' as string | undefined,
    isFrozen: false,
    order: () => world.json(order),
    /** Returns whether the report was accepted. */
    end(outcome: string, more = {}) {
      const isOwn = world.get(report)?.modRevision === begun;
      if (isOwn) world.put(report, { outcome, token, ...more });
      world.delete(lock);
      token = 0;
      return isOwn;
    },
    offer: () => world.put(`${name}.job/instances/${id}/1`, { ...terms, owner: id }, lease),
    die: () => world.endLease(lease),
  };
  world.actors.add(() => {
    const given = world.get(order);
    if (instance.isFrozen || token !== 0 || world.under(`${name}/`).length > 0) return false;
    if (given === undefined || world.get(report)?.modRevision !== given.modRevision) return false;
    token = world.put(lock, id, lease);
    begun = world.put(report, { outcome: 'running', token, lock });
    const { due, attempt } = world.json(order);
    runs.push({ hour: (due - START) / HOUR, attempt, by: id });
    if (instance.ending) instance.end(instance.ending, { error: 'no database' });
    return true;
  });
  instance.offer();
  world.settle();
  return instance;
}

function hanging(id: string, terms?: object) {
  return Object.assign(join(id, terms), { ending: undefined as string | undefined });
}

/** The job's only instance is away for a while. */
function outage(ms: number, terms: object) {
  join('before', terms).die();
  world.pass(ms);
  return join('after', terms);
}

describe('due times', () => {
  it('runs each once, never early, in turn, and writes nothing in between', () => {
    for (const id of ['a', 'b', 'c']) join(id);
    const { changes } = world;
    world.pass(HOUR - 1);
    expect([runs, world.changes]).toEqual([[], changes]);
    world.pass(5 * HOUR + 1);
    expect(hours()).toEqual([1, 2, 3, 4, 5, 6]);
    expect(
      runs
        .map(({ by }) => by)
        .sort()
        .join(''),
    ).toBe('aabbcc');
    expect(world.under('report.job/').map(({ key }) => key.split('/')[1])).toEqual([
      ...['history', 'instances', 'instances', 'instances', 'record'],
    ]);
  });

  it.each([
    ['latest', 3 * HOUR + 30 * MINUTE, [3]],
    ['latest', 2000 * DAY, [48_000]],
    ['all', 3 * HOUR + 30 * MINUTE, [1, 2, 3]],
    ['none', 3 * HOUR + 30 * MINUTE, []],
    ['none', 3 * HOUR + 30 * SECOND, [3]],
  ])('follows missed: %s after %i ms', (missed, ms, expected) => {
    outage(ms, { ...HOURLY, missed });
    expect(hours()).toEqual(expected);
    expect(record().next).toBe(START + (Math.floor(ms / HOUR) + 1) * HOUR);
  });

  it('keeps the times of both schedules during a deploy, and then the new one', () => {
    const old = join('old', { every: 2 * HOUR });
    world.pass(30 * MINUTE);
    join('new', { cron: '0 3,5 * * *', timeZone: 'UTC' });
    world.pass(4 * HOUR);
    old.die();
    world.pass(4 * HOUR);
    expect(runs.map(({ hour, by }) => `${hour} ${by}`)).toEqual([
      '2 old',
      '3 new',
      '4 old',
      '5 new',
    ]);
    expect(record().schedule).toBe('0 3,5 * * * UTC');
  });

  it('loses no time if the schedule changes between an order and its run', () => {
    const old = join('old', { cron: '0 10-20 * * *', timeZone: 'Asia/Tokyo' });
    old.isFrozen = true;
    world.pass(HOUR);
    join('new', { cron: '0 10-21 * * *', timeZone: 'Asia/Tokyo' });
    old.isFrozen = false;
    world.pass(2 * HOUR);
    expect(hours()).toEqual([1, 2, 3]);
  });

  it('does not run what a new schedule would have missed', () => {
    join('old', { cron: '0 0 1 6 *', timeZone: 'UTC' }).die();
    world.pass(5 * DAY + MINUTE);
    join('new', { ...HOURLY, missed: 'all' });
    expect(runs).toEqual([]);
  });

  it('runs a night once, although the last leader had other zone data', () => {
    // Almaty is at UTC+5. That leader took it for UTC+6, so its 02:30 is 01:30 here.
    const next = START + 20.5 * HOUR;
    const stored = { after: START, next, reading: next + 6 * HOUR };
    world.put('report.job/record', { schedule: '30 2 * * * Asia/Almaty', ...stored });
    join('a', { cron: '30 2 * * *', timeZone: 'Asia/Almaty' });
    world.pass(2 * DAY);
    expect(hours()).toEqual([20.5, 45.5]);
  });

  it('goes on after a reset, if a lone clock was ahead', () => {
    join('a');
    world.now.wall += 365 * DAY;
    world.settle();
    world.now.wall -= 365 * DAY;
    world.pass(HOUR + MINUTE);
    world.control('report', { reset: true });
    world.pass(HOUR);
    expect(hours()).toEqual([365 * 24, 2]);
    expect(world.get('report.job/control')).toBeUndefined();
  });

  it('skips what a restore may have undone, and runs it only when asked', () => {
    const terms = { ...HOURLY, missed: 'all' };
    const before = hanging('before', terms);
    world.pass(HOUR);
    world.restoredRevision = world.revision;
    world.now.wall += 2.5 * HOUR;
    world.changeLeader();
    before.die();
    world.pass(HOUR);
    join('after', terms);
    const { gap } = record();
    expect([hours(), gap]).toEqual([[1, 4], { from: START + HOUR, to: START + 3.5 * HOUR }]);
    world.control('report', { requests: [gap] });
    world.settle();
    expect(hours()).toEqual([1, 4, 1, 2, 3]);
  });

  it('skips nothing later, if a restore had no gap', () => {
    join('before').die();
    world.restoredRevision = world.revision;
    world.changeLeader();
    world.pass(HOUR + MINUTE);
    join('after');
    expect([hours(), record().gap]).toEqual([[1], undefined]);
  });
});

describe('attempts', () => {
  it('doubles the back-off, through a change of leader, and gives up after the last attempt', () => {
    join('a', { ...HOURLY, attempts: 3 }).ending = 'failed';
    world.pass(HOUR + SECOND);
    world.changeLeader();
    world.pass(MINUTE);
    expect(history().map(({ startedAt }) => startedAt - START - HOUR)).toEqual([0, 5000, 15_000]);
    expect(record().last).toMatchObject({ outcome: 'failed', failures: 3, error: 'no database' });
  });

  it.each([
    ['stopped', 31, undefined],
    ['lost', 10, 'abandoned'],
  ])('after attempts that are %s', (outcome, count, last) => {
    const instance = hanging('a');
    world.pass(HOUR);
    for (let round = 0; round < 30 && instance.end(outcome); round++) world.settle();
    expect([runs.length, record().last?.outcome]).toEqual([count, last]);
  });

  it('counts a success after the loss of the hold, if nobody else was given the run', () => {
    const instance = hanging('a');
    world.pass(HOUR);
    instance.die();
    world.pass(MINUTE);
    expect(instance.end('succeeded')).toBe(true);
    instance.offer();
    world.settle();
    expect(hours()).toEqual([1]);
    expect(history()).toMatchObject([{ outcome: 'succeeded' }]);
  });

  it('repeats a run elsewhere when its lock is removed, and refuses the late report', () => {
    const first = hanging('a');
    world.pass(HOUR);
    hanging('b');
    world.delete('report/a');
    world.settle();
    expect(runs.at(-1)).toEqual({ hour: 1, attempt: 2, by: 'b' });
    expect([first.order(), first.end('succeeded')]).toEqual([undefined, false]);
  });

  it('gives a run again to a lone instance that has let go without a report', () => {
    const instance = hanging('a');
    world.pass(HOUR);
    // It has lost the answer to its first report, and takes the run for another's.
    instance.end('running');
    world.pass(MINUTE);
    expect(runs.at(-1)).toEqual({ hour: 1, attempt: 2, by: 'a' });
  });

  it('passes over an instance that does not begin, which is no attempt', () => {
    join('frozen').isFrozen = true;
    world.pass(HOUR);
    join('b');
    world.pass(3 * SECOND);
    expect(runs).toEqual([{ hour: 1, attempt: 1, by: 'b' }]);
  });

  it('leaves an order where it is while another program holds the lock', () => {
    join('a');
    join('b');
    world.put('report/by-hand', '', world.grant());
    world.pass(HOUR);
    const { changes } = world;
    world.pass(MINUTE);
    expect(world.changes).toBe(changes);
    world.now.wall += 2 * HOUR;
    world.pass(MINUTE);
    world.delete('report/by-hand');
    world.settle();
    expect(hours()).toEqual([3]);
  });

  it('leaves the orders of a burst with an instance that begins them one by one', () => {
    const slow = Array.from({ length: 100 }, (_, job) =>
      Object.assign(join('a', { every: 1000 }, `job-${job}`), {
        isFrozen: true,
        ending: undefined,
      }),
    );
    world.pass(1000);
    for (const instance of slow) {
      instance.isFrozen = false;
      world.pass(40);
    }
    expect(hours()).toEqual(Array(100).fill(1 / 3600));
  });

  it.each([Number.MAX_SAFE_INTEGER, 2 ** 63])('keeps trying with %d attempts', (attempts) => {
    join('a', { ...HOURLY, attempts }).ending = 'failed';
    world.pass(HOUR + MINUTE);
    expect(runs.map(({ attempt }) => attempt)).toEqual([1, 2, 3, 4]);
  });

  it('takes the revision of a start without a token for its token', () => {
    const instance = Object.assign(join('a'), { isFrozen: true });
    world.pass(HOUR);
    const token = world.put('report/a', 'a', world.grant());
    world.revision--;
    world.put('report.job/report', { outcome: 'running', lock: 'report/a' });
    world.pass(MINUTE);
    expect(record().run).toMatchObject({ outcome: 'running', token });
    expect(instance.order()).toBeDefined();
  });

  it('fails an attempt at its time limit', () => {
    const instance = hanging('a', { ...HOURLY, timeLimit: MINUTE, attempts: 1 });
    world.pass(HOUR + MINUTE - 1);
    expect(instance.order()).toBeDefined();
    world.pass(1);
    expect(instance.order()).toBeUndefined();
    expect(record().last).toMatchObject({ outcome: 'failed', error: /time limit/ });
  });

  it('keeps the last 100, and forgets them when the job is retired', () => {
    const instance = join('a');
    world.pass(255 * HOUR);
    expect(history().map(({ due }) => (due - START) / HOUR)).toEqual(hours().slice(-100));
    expect(world.under('report.job/history/')).toHaveLength(11);
    world.control('report', { paused: { reason: '', by: '', at: 0 } });
    instance.die();
    world.delete('report.job/record');
    world.settle();
    expect(world.under('')).toEqual([]);
  });

  it('spreads the runs of many jobs', () => {
    for (let job = 0; job < 30; job++) {
      for (const id of ['a', 'b', 'c']) join(id, HOURLY, `job-${job}`).ending = undefined;
    }
    world.pass(HOUR);
    expect(['a', 'b', 'c'].map((id) => runs.filter(({ by }) => by === id).length)).toEqual([
      10, 10, 10,
    ]);
  });
});

describe('a burst', () => {
  /** The owner `a` has two orders that it does not begin, and then begins the run of `report`. */
  function burst(terms: object = HOURLY) {
    world = new World({ ordersAhead: 2 });
    const others = ['x', 'y'].map((name) => join('a', HOURLY, name));
    const instance = hanging('a', terms);
    for (const one of [...others, instance]) one.isFrozen = true;
    world.pass(HOUR + 100);
    instance.isFrozen = false;
    world.pass(50);
    return { instance, goOn: () => Object.assign(others[0]!, { isFrozen: false }) };
  }
  const TIMES = { startedAt: START + HOUR + 100, endedAt: START + HOUR + 150 };

  it('records a short run in one step, with its true times, when the starts have caught up', () => {
    const { instance, goOn } = burst();
    const { steps } = world;
    instance.end('succeeded');
    world.pass(500);
    expect([record().run.outcome, world.steps]).toEqual(['given', steps]);
    goOn();
    world.settle();
    expect(history()).toMatchObject([{ outcome: 'succeeded', attempt: 1, ...TIMES }]);
    expect([record('x').last.outcome, world.steps]).toEqual(['succeeded', steps + 2]);
  });

  it('records it after a while, if the other orders never begin', () => {
    burst().instance.end('succeeded');
    world.pass(2 * SECOND);
    expect(history()).toMatchObject([{ outcome: 'succeeded', ...TIMES }]);
  });

  it.each<[string, (instance: ReturnType<typeof join>) => unknown]>([
    ['the instance leaves', (instance) => instance.die()],
    ['the leader changes', () => world.changeLeader()],
    ['a library of 0.11.0 queues', () => world.put('report.job/run/1f-1', 'old:1', world.grant())],
  ])('records it at once when %s', (_, happen) => {
    const { instance } = burst();
    instance.end('succeeded');
    happen(instance);
    world.settle();
    expect([record().last.outcome, record().after]).toEqual(['succeeded', START + HOUR]);
  });

  it("holds up no other owner's record", () => {
    burst();
    join('b', { every: SECOND }, 'often');
    world.pass(SECOND);
    expect(record('often').last).toMatchObject({ due: START + HOUR + SECOND });
  });

  it.each([SECOND, MINUTE])('ends work at its time limit of %i ms', (timeLimit) => {
    const { instance } = burst({ ...HOURLY, timeLimit, attempts: 1 });
    world.pass(timeLimit - 51);
    expect(instance.order()).toBeDefined();
    world.pass(1);
    expect(instance.order()).toBeUndefined();
  });
});

describe('an operator', () => {
  const paused = { reason: 'migration', by: 'ann', at: START };

  it('pauses a job, may still run it, and resumes it under its policy', () => {
    join('a');
    world.control('report', { paused });
    world.pass(3.5 * HOUR);
    world.control('report', { requests: [{ due: world.now.wall }] });
    world.settle();
    world.control('report', { paused: undefined });
    world.pass(HOUR);
    expect(hours()).toEqual([3.5, 3, 4]);
  });

  it('runs a request during a pause, ahead of a retry', () => {
    const instance = Object.assign(join('a'), { ending: 'failed' });
    world.pass(HOUR);
    instance.ending = 'succeeded';
    world.control('report', { paused, requests: [{ due: START }] });
    world.pass(MINUTE);
    expect(hours()).toEqual([1, 0]);
    world.control('report', { paused: undefined });
    world.settle();
    expect(runs.slice(2)).toEqual([{ hour: 1, attempt: 2, by: 'a' }]);
  });

  it('makes up for paused times, which then do not run again', () => {
    join('a', { ...HOURLY, missed: 'all' });
    world.control('report', { paused });
    world.pass(3.5 * HOUR);
    world.control('report', { requests: [{ from: START + HOUR, to: START + 2 * HOUR }] });
    world.settle();
    world.control('report', { paused: undefined });
    world.settle();
    expect(hours()).toEqual([1, 2, 3]);
  });

  it('leaves a missed time out of the catch-up, if an operator has run it out of turn', () => {
    join('a', { ...HOURLY, missed: 'all' });
    world.control('report', { paused });
    world.pass(6.5 * HOUR);
    const requests = [{ due: START + 6 * HOUR }, { from: START + 3 * HOUR, to: START + 4 * HOUR }];
    world.control('report', { requests });
    world.settle();
    world.changeLeader();
    world.control('report', { paused: undefined });
    world.pass(HOUR);
    expect(hours()).toEqual([6, 3, 4, 1, 2, 5, 7]);
    expect(record().runEarly).toBeUndefined();
  });

  it('runs the latest missed time once, if an operator has asked for it too', () => {
    join('before').die();
    world.pass(3 * HOUR + MINUTE);
    world.control('report', { requests: [{ due: START + 3 * HOUR }] });
    join('after');
    world.pass(HOUR);
    expect(hours()).toEqual([3, 4]);
  });

  it.each(['latest', 'all'])('runs a range once beside the catch-up of missed: %s', (missed) => {
    join('a', { ...HOURLY, missed });
    world.control('report', { paused });
    world.pass(3.5 * HOUR);
    const requests = [{ from: START + HOUR, to: world.now.wall }];
    world.control('report', { paused: undefined, requests });
    world.pass(HOUR);
    expect(hours()).toEqual([1, 2, 3, 4]);
  });

  it('runs a time once, if it is asked for while its order waits for the lock', () => {
    join('a');
    world.put('report/other', 'other', world.grant());
    world.pass(HOUR + MINUTE);
    world.control('report', { requests: [{ due: START + HOUR }] });
    world.settle();
    world.delete('report/other');
    world.pass(HOUR);
    expect(hours()).toEqual([1, 2]);
  });

  it.each([
    ['waits for its retry', 0],
    ['has no instance for its retry', MINUTE],
  ])('does not retry a run that a request has finished while it %s', (_, outageMs) => {
    const failing = Object.assign(join('a'), { ending: 'failed' });
    world.pass(HOUR);
    failing.die();
    world.pass(outageMs);
    world.control('report', { requests: [{ from: START, to: START + HOUR }] });
    join('b');
    world.pass(HOUR);
    expect(runs.map(({ hour, by }) => `${hour} ${by}`)).toEqual(['1 a', '0 b', '1 b', '2 b']);
  });

  it('goes on with the retries of a run, if the request for its time has failed too', () => {
    const instance = Object.assign(join('a', { ...HOURLY, attempts: 2 }), { ending: 'failed' });
    world.pass(HOUR);
    world.control('report', { paused, requests: [{ due: START + HOUR }] });
    world.pass(MINUTE);
    instance.ending = 'succeeded';
    world.control('report', { paused: undefined });
    world.settle();
    expect(runs.map(({ attempt }) => attempt)).toEqual([1, 1, 2, 2]);
  });

  it('leaves a long range out of the catch-up, but not the further times of a new schedule', () => {
    const old = join('old', { ...HOURLY, missed: 'all' });
    world.control('report', { paused });
    world.pass(1102 * HOUR);
    world.control('report', { requests: [{ from: START + 2 * HOUR, to: START + 1101 * HOUR }] });
    world.settle();
    old.die();
    join('new', { every: HOUR / 2, missed: 'all' });
    world.control('report', { paused: undefined });
    world.settle();
    const all = Array.from({ length: 2203 }, (_, at) => 1 + at / 2);
    expect(hours().sort((a, b) => a - b)).toEqual(all);
  });

  it('stops a run, which is not repeated', () => {
    const instance = hanging('a');
    world.pass(HOUR);
    join('b');
    world.control('report', { cancel: START + HOUR });
    world.settle();
    expect([instance.order(), instance.end('stopped')]).toEqual([undefined, false]);
    world.pass(30 * MINUTE);
    expect([hours(), record().last.outcome]).toEqual([[1], 'cancelled']);
  });

  it('drains an instance under a prefix, until it is let back', () => {
    join('a', HOURLY, 'pay/report');
    join('a', HOURLY, 'mail');
    world.put(drainKey('pay/', 'a'), '');
    world.pass(HOUR);
    expect([record('pay/report').last, runs.length]).toEqual([undefined, 1]);
    world.delete(drainKey('pay/', 'a'));
    world.settle();
    expect(runs).toHaveLength(2);
  });
});

describe("other programs' keys", () => {
  it('waits for a library of 0.11.0, and repeats the run that it leaves', () => {
    join('a');
    const lease = world.grant();
    world.put('report.job/run/1f-1', 'old:1', lease);
    world.pass(HOUR);
    const due = START + HOUR;
    const run = { due, attempt: 1, failures: 0, outcome: 'running', owner: 'old:1', token: 9 };
    world.put('report.job/record', { ...record(), after: due, next: due + HOUR, run });
    world.pass(MINUTE);
    expect(runs).toEqual([]);
    world.endLease(lease);
    world.settle();
    expect(runs).toEqual([{ hour: 1, attempt: 2, by: 'a' }]);
  });

  it('makes a library of 0.11.0 queue again if its token is below that of the run', () => {
    const instance = Object.assign(join('a'), { isFrozen: true, ending: undefined });
    world.pass(HOUR);
    world.put('report.job/run/1f-1', 'old:1', world.grant());
    world.settle();
    const queue = () => world.under('report.job/run/').map(({ key }) => key.split('/')[2]);
    expect(queue()).toEqual(['1f-1', 'to-a']);
    instance.isFrozen = false;
    world.settle();
    expect(queue()).toEqual(['to-a']);
    world.put('report.job/run/1f-2', 'old:1', world.grant());
    instance.end('succeeded');
    world.settle();
    expect(queue()).toEqual(['1f-2']);
  });

  it.each([true, false])('keeps a library of 0.11.0 behind cancelled work: %s', (isWaiting) => {
    const instance = hanging('a');
    const ask = () => world.put('report.job/run/1f-1', 'old:1', world.grant());
    const first = () =>
      world.under('report.job/run/').sort((a, b) => a.createRevision - b.createRevision)[0]!.key;
    world.pass(HOUR);
    const given = instance.order();
    if (isWaiting) ask();
    world.control('report', { cancel: START + HOUR });
    world.settle();
    if (!isWaiting) ask();
    world.pass(MINUTE);
    expect(instance.order()).not.toEqual(given);
    expect(first()).toMatch(/run\/to-/);
    instance.end('stopped');
    world.settle();
    expect(first()).toBe('report.job/run/1f-1');
  });

  it('loses no time after a library of 0.11.0 has changed the schedule', () => {
    join('a', { every: DAY }).die();
    const schedule = `every ${HOUR} ms`;
    world.put('report.job/record', { ...record(), schedule, next: START + HOUR });
    join('b');
    world.pass(3 * HOUR);
    expect(hours()).toEqual([1, 2, 3]);
  });

  it.each([false, true])(
    "keeps apart such a library's run and an unfinished request (loses its hold: %s)",
    (isLost) => {
      const begun = { attempt: 1, failures: 0, owner: 'old', token: 1, startedAt: START };
      world.put('report.job/record', {
        ...{ schedule: `every ${HOUR} ms`, after: START, next: START + HOUR },
        run: { ...begun, due: START, outcome: 'running' },
        manualRun: {
          ...{ ...begun, due: START - HOUR, failures: 1, outcome: 'retrying', isManual: true },
          ...{ instance: 'gone', since: 1, attempts: 5 },
        },
      });
      world.put('report/other', 'other', world.grant());
      const instance = hanging('a');
      world.delete('report/other');
      world.settle();
      if (isLost) world.delete('report/a');
      world.settle();
      instance.ending = 'succeeded';
      instance.end('succeeded');
      world.pass(MINUTE);
      expect(hours()).toEqual([0, -1]);
      expect(history().filter(({ outcome }) => outcome === 'succeeded')).toMatchObject([
        { due: START },
        { due: START - HOUR },
      ]);
    },
  );

  it('goes by the last time that such a library has run', () => {
    world.put('report.job/record', {
      schedule: '0 0 * * 0-sun UTC',
      after: START,
      next: START + 1,
    });
    join('a', { cron: '0 0 * * 0-sun', timeZone: 'UTC', missed: 'all' });
    world.pass(14 * DAY);
    expect(hours()).toEqual([4 * 24, 11 * 24]);
  });

  it('refuses a wrong offer, and a record that it does not understand', () => {
    expect(join('a', { evry: HOUR }).order().refused).toMatch(/one of every, .* not "evry"/);
    world.put('report.job/record', '{"after":"yesterday"}');
    expect(join('b').order().refused).toMatch(/is no job's record/);
    expect(record()).toEqual({ after: 'yesterday' });
  });

  it('cuts a long name in a refusal', () => {
    const name = 'n'.repeat(1000);
    world.put(`${name}.job/record`, '{}');
    expect(join('a', HOURLY, name).order().refused).toMatch(/^"n{200}"\.\.\. is no job's record/);
  });

  it("leaves data alone that only looks like a job's or a group's", () => {
    const keys = ['report', 'control', 'history/000000000001', 'run/to-x', 'instances/a'];
    for (const key of keys) world.put(`my.job/${key}`, { requests: [] });
    for (const key of ['plan', 'standings', 'to-x', 'reports/1']) world.put(`my.group/${key}`, {});
    world.put('my.group/to-do', 'milk', world.grant());
    world.put('my.job/run/to-do', 'milk', world.grant());
    world.pass(HOUR);
    expect(world.changes).toBe(0);
  });
});
