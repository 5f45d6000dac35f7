import { describe, expect, it } from 'vitest';
import { PendingCommands } from '../src/requests/pending-commands.ts';
import { RecentChanges } from '../src/requests/recent-changes.ts';
import { RunQueue } from '../src/requests/run-queue.ts';

function setUp(stampedMs, clockOffsetMs = () => 0) {
  const changes = new RecentChanges();
  const state = {
    appliedIndex: 0,
    revision: 1,
    option: () => 'holds',
    lastSequence: () => 0,
  };
  const queue = new RunQueue({
    changes,
    state: () => state,
    clockOffsetMs,
    stampedMs,
  });
  return { changes, state, queue };
}

it('a release does not give way to its own grant because an older request shares its entry', () => {
  const { changes, state, queue } = setUp(() => 9000);
  const push = (first, ms, index) => {
    const run = { origin: 2, incarnation: 1, first, commands: [Uint8Array.of(1)] };
    queue.push(run, { earliestMs: ms, latestMs: ms, index }, ms);
  };
  push(1, 3000, 0);
  queue.proposed(queue.next(3000), 1);
  const payload = { keyspace: { id: 1 }, key: 'k', names: ['me'], effect: 'put', areHolds: true };
  const events = [{ kind: 'adapter', protocol: 'late-mark', payload }];
  changes.record(state, { origin: 2, sequence: 1, events }, { nowMs: 3000 });
  state.appliedIndex = 1;

  push(2, 100, 0);
  push(3, 3100, 1);
  const doubted = new Map(
    [2, 3].map((at) => [at, { pipeline: 0, state: at === 3 ? 'departed-in-fault' : 'doubted' }]),
  );
  queue.departed(2, { incarnation: 1, doubted });
  expect(queue.next(3500).newer.counts).toEqual([2, 0]);
});

// A hold arrives at 3000. Later requests have waited in a frozen member, and come at 8000. Each is
// given by its arrival on that member's clock, and by the leader's offset for that clock.
it.each([
  ['an earlier hold, on a fast clock', 1, [[3001, -450]], [0]],
  ['a later hold', 1, [[2800, 0]], [2]],
  ['a later hold, on a fast clock', 1, [[2800, -450]], [2]],
  ['a later hold, on a slow clock', 1, [[2800, 450]], [2]],
  [
    'a hold between two requests, on a fast clock',
    1,
    [
      [2800, 0],
      [3001, -450],
    ],
    [2, 0],
  ],
  ['a new incarnation, and an earlier hold on a fast clock', 2, [[3001, -450]], [0]],
  [
    'a new incarnation, and a hold between two requests on a fast clock',
    2,
    [
      [2800, -450],
      [3001, -450],
    ],
    [2, 0],
  ],
  ['a hold before a restart, which has reset the clock', 2, [[500, 4000]], [0]],
  [
    'a restart, and a hold between two requests',
    2,
    [
      [500, 2300],
      [900, 4000],
    ],
    [2, 0],
  ],
])("a release is compared with its origin's own holds: %s", (_, incarnation, requests, counts) => {
  let offsetMs = 0;
  const { changes, state, queue } = setUp(
    () => 9000,
    () => offsetMs,
  );
  const push = (incarnation, first, ms, receivedMs) => {
    const run = { origin: 2, incarnation, first, commands: [Uint8Array.of(1)] };
    queue.push(run, { earliestMs: ms, latestMs: ms, index: 0 }, receivedMs);
  };
  push(1, 1, 3000, 3000);
  queue.proposed(queue.next(3000), 1);
  const payload = { keyspace: { id: 1 }, key: 'k', names: ['me'], areHolds: true };
  const events = [{ kind: 'adapter', protocol: 'late-mark', payload }];
  changes.record(state, { origin: 2, sequence: 1, events }, { nowMs: 3000 });
  state.appliedIndex = 1;

  const doubted = new Map();
  for (const [at, [ms, offset]] of requests.entries()) {
    offsetMs = offset;
    push(incarnation, 2 + at, ms, 8000);
    doubted.set(2 + at, { pipeline: 0, state: 'doubted' });
  }
  queue.departed(2, { incarnation, doubted });
  expect(queue.next(8000).newer.counts).toEqual(counts);
});

it.each([
  ['an earlier renewal', false, 2, 0],
  ['a renewal that may have overtaken it', false, 1, 2],
  ['a renewal of which an older origin says nothing', false, undefined, 2],
  ['an earlier grant', true, 2, 2],
])("a new leader judges a release after its origin's hold: %s", (_, isNew, orderedBelow, count) => {
  for (const callerState of ['doubted', 'departed-in-fault']) {
    const { changes, state, queue } = setUp(() => 9000);
    const payload = { keyspace: { id: 1 }, key: 'k', names: ['me'], areHolds: true, isNew };
    const events = [{ kind: 'adapter', protocol: 'late-mark', payload }];
    changes.record(state, { origin: 2, sequence: 1, events }, { nowMs: 5000 });
    const run = { origin: 2, incarnation: 1, first: 2, commands: [Uint8Array.of(1)] };
    queue.push(run, { earliestMs: 2000, latestMs: 2000, index: 0 }, 5100);
    const doubted = new Map([[2, { pipeline: 0, state: callerState, orderedBelow }]]);
    queue.departed(2, { incarnation: 1, doubted });
    expect(queue.next(5100).newer.counts).toEqual([count]);
  }
});

// The release arrives at a frozen member after 2000, and its grant reaches the log at 3000.
it.each([
  [2000, 2],
  [5000, 0],
])('a new leader compares a grant with a release that was read at %i', (latestMs, count) => {
  const { changes, state, queue } = setUp(() => 9000);
  const payload = { keyspace: { id: 1 }, key: 'k', names: ['me'], areHolds: true, isNew: true };
  const events = [{ kind: 'adapter', protocol: 'late-mark', payload }];
  changes.record(state, { origin: 2, sequence: 1, events }, { nowMs: 3000 });
  const run = { origin: 2, incarnation: 1, first: 2, commands: [Uint8Array.of(1)] };
  queue.push(run, { earliestMs: 2000, latestMs, index: 0 }, 5100);
  const doubted = new Map([[2, { pipeline: 0, state: 'doubted' }]]);
  queue.departed(2, { incarnation: 1, doubted });
  expect(queue.next(5100).newer.counts).toEqual([count]);
});

it.each([
  ['remembers the skip', true, () => {}, 1],
  ['has restarted since', true, (changes) => changes.restart(5, 3000), 0],
  ['has seen too many overwrites since', true, overwriteMany, 0],
  ["did not propose another member's newer value", true, overwriteFrom(3), 1],
  ["did not propose the same member's newer value", true, overwriteFrom(2), 0],
  ['has restarted, and nothing was skipped', false, (changes) => changes.restart(5, 3000), 1],
])('a departed caller sends a push, and the leader %s', (_, followsSkip, forget, bodyBytes) => {
  const { changes, queue } = setUp(() => 9000);
  forget(changes);
  const run = { origin: 2, incarnation: 1, first: 2, commands: [Uint8Array.of(1)] };
  queue.push(run, { earliestMs: 2000, latestMs: 2000, index: 0 }, 3100);
  const doubted = new Map([[2, { pipeline: 2, state: 'departed', followsSkip }]]);
  queue.departed(2, { incarnation: 1, doubted });
  expect(queue.next(3100).runs[0].run.commands[0].length).toBe(bodyBytes);
});

function overwriteFrom(origin) {
  const events = [{ kind: 'adapter', protocol: 'late-overwrites', payload: [1] }];
  return (changes) =>
    changes.record({ appliedIndex: 4 }, { origin, sequence: 1, events }, { nowMs: 3000 });
}

function overwriteMany(changes) {
  const payload = Array.from({ length: 20_000 }, (_, at) => at);
  const events = [{ kind: 'adapter', protocol: 'late-overwrites', payload }];
  changes.record({ appliedIndex: 4 }, { origin: 3, sequence: 1, events }, { nowMs: 3000 });
}

it("a command is ordered after earlier requests, but not after another connection's later one", () => {
  const pending = new PendingCommands();
  const [slow, quick] = [{}, {}];
  const submit = (connection, submitted) =>
    pending.get(pending.push(Uint8Array.of(1), { caller: { connection } }, 0, { submitted }))
      .orderedBelow;
  expect([submit(slow, 0), submit(slow, 0), submit(quick, 2)]).toEqual([1, 2, 3]);
  expect([submit(slow, 0), submit(slow, 0), submit(slow, 5)]).toEqual([3, 3, 6]);
});

/** Member 3 writes every 10 ms. Member 2 sends one late command at 1000, and its news lags. */
function waitsBeside(lagMs, state = 'waiting') {
  let nowMs = 900;
  const { queue } = setUp((member) => nowMs - (member === 2 ? lagMs(nowMs) : 0));
  const push = (origin, ms) => {
    const run = { origin, incarnation: 1, first: nowMs, commands: [Uint8Array.of(1)] };
    queue.push(run, { earliestMs: ms, latestMs: ms, index: 0 }, nowMs);
  };
  const longest = {};
  for (; nowMs < 5000; nowMs += 10) {
    push(3, nowMs);
    if (nowMs === 1000 && state !== 'waiting')
      queue.departed(2, { incarnation: 1, doubted: new Map([[1000, { pipeline: 0, state }]]) });
    if (nowMs === 1000) push(2, 500);
    const batch = queue.next(nowMs);
    if (batch === undefined) continue;
    queue.proposed(batch, 0);
    for (const { run, receivedMs } of batch.runs)
      longest[run.origin] = Math.max(longest[run.origin] ?? 0, nowMs - receivedMs);
  }
  return { late: longest[2], others: longest[3] };
}

// A caller that is doubted for its request's age may have closed since, which would protect values.
describe.each(['waiting', 'doubted'])('a late command of a %s caller', (state) => {
  it('waits until its member has reported since the commands before it', () => {
    expect(waitsBeside(() => 0, state)).toEqual({ late: 30, others: 20 });
  });

  it('holds the others up only briefly if its member falls silent', () => {
    expect(waitsBeside((nowMs) => nowMs - 1000, state)).toEqual({ late: undefined, others: 120 });
  });

  it('is delivered by a link that stays slow, and holds no other up', () => {
    expect(waitsBeside(() => 200, state)).toEqual({ late: 1200, others: 0 });
  });
});

it('a late command of a departed caller waits for no further report', () => {
  expect(waitsBeside(() => 0, 'departed')).toEqual({ late: 0, others: 0 });
});
