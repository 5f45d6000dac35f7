// @module-tag change

import { createRaft } from '@lockstep/raft';
import { encodeSetOption } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { journalCommand } from './journal-extension.ts';
import { type TestMember, World, type WorldOptions } from './test-world.ts';

function started(options?: WorldOptions) {
  const world = new World(options);
  const leader = world.elect();
  world.time.advance(1000);
  const [one, two] = world.followers() as [TestMember, TestMember];
  return { world, time: world.time, leader, one, two };
}

function strict() {
  const all = started();
  all.leader.replica.submit(encodeSetOption('late-requests', 'strict'));
  all.time.advance(500);
  return all;
}

/** A client's write of that key. */
function request(member: TestMember, key: string, pipeline?: object, more?: object) {
  const caller = { isGone: false, outcome: 'none', ...(pipeline && { pipeline }), ...more };
  member.replica.submit(journalCommand(key), {
    caller,
    applied: ({ kind }) => Object.assign(caller, { outcome: kind }),
    failed: ({ code }) => Object.assign(caller, { outcome: code }),
  });
  return caller;
}

describe('a late write of a value', () => {
  it('gives way to a newer one only if its caller has gone', () => {
    const { world, time, one, two } = started();
    world.isolate(one);
    const late = ['shared', 'shared', 'own'].map((key) => request(one, key));
    for (const caller of late.slice(1)) Object.assign(caller, { isGone: true });
    time.advance(400);
    request(two, 'shared');
    time.advance(200);
    world.rejoin(one);
    time.advance(1000);
    expect(late.map(({ outcome }) => outcome)).toEqual(['done', 'HELD_UP', 'done']);
  });
});

describe.each([
  ['holds', started],
  ['strict', strict],
])('by the rule %s, a closed connection', (_, start) => {
  // The leader has all its commands before it applies the first.
  it.each([1, 200])('has no holes in a pipeline of %i kB', (kB) => {
    const { world, time, leader, one, two } = start();
    const pipeline = {};
    const keys = ['first', 'shared', ...Array(40).fill('x'.repeat(kB * 1000))];
    const arrival = one.replica.arrivals.now();
    time.advance(200);
    request(two, 'shared');
    time.advance(200);
    const callers = keys.map((key) => request(one, key, pipeline, { arrival, isGone: true }));
    request(one, 'another connection');
    time.advance(2000);
    const kept = ['first'];
    expect(callers.map(({ outcome }) => outcome)).toEqual(
      keys.map((key) => (kept.includes(key) ? 'done' : 'HELD_UP')),
    );
    expect(world.leader).toBe(leader);
    expect(leader.journal).toEqual(['shared', ...kept, 'another connection']);
  });
});

it('a failover with a closed connection in the log blocks no other client of its member', () => {
  for (let steps = 1; steps < 12; steps++) {
    const { world, time, leader, one } = started();
    const arrival = one.replica.arrivals.now();
    time.advance(400);
    request(one, 'closed', {}, { arrival, isGone: true });
    for (let step = 0; step < steps; step++) time.step();
    world.kill(leader);
    const waiting = request(one, 'waiting');
    time.advance(4000);
    expect(waiting.outcome).toBe('done');
  }
});

it('a departed write gives way to a later request at its own member, but not to an earlier one', () => {
  const { time, leader, one } = started();
  const arrival = one.replica.arrivals.now();
  time.advance(400);
  request(one, 'own', undefined, { arrival });
  request(one, 'retried');
  time.advance(100);
  const old = ['own', 'retried'].map((key) =>
    request(one, key, undefined, { arrival, isGone: true }),
  );
  time.advance(500);
  expect(old.map(({ outcome }) => outcome)).toEqual(['done', 'HELD_UP']);
  expect(leader.journal).toEqual(['own', 'retried', 'own']);
});

describe('by the strict rule, a request that is held up', () => {
  it('fails only if a client of another member has changed its key', () => {
    const { world, time, one, two } = strict();
    world.isolate(one);
    request(two, 'before');
    time.advance(500);
    const late = ['before', 'shared', 'own', 'own'].map((key) => request(one, key));
    time.advance(400);
    request(two, 'shared');
    time.advance(200);
    world.rejoin(one);
    time.advance(1000);
    expect(late.map(({ outcome }) => outcome)).toEqual(['done', 'HELD_UP', 'done', 'done']);
    for (const { journal } of world.members) {
      expect(journal).toEqual(['before', 'shared', 'before', 'own', 'own']);
    }
  });

  it('is as old as the freeze before it was read', () => {
    const { time, one, two } = strict();
    one.stalledUntilMs = time.monotonicMs() + 600;
    time.advance(500);
    request(two, 'key');
    time.advance(102);
    const old = request(one, 'key');
    time.advance(50);
    const fresh = request(one, 'key');
    time.advance(500);
    expect([old.outcome, fresh.outcome]).toEqual(['HELD_UP', 'done']);
  });

  it('fails if the leader no longer knows what has changed since', () => {
    const { world, time, leader, one } = strict();
    world.isolate(one);
    const late = request(one, 'key');
    time.advance(400);
    request(leader, 'key');
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 66_000; i++) leader.replica.submit(journalCommand('other'));
      time.advance(200);
    }
    world.rejoin(one);
    time.advance(1000);
    expect(late.outcome).toBe('HELD_UP');
  });

  it('is withdrawn with its pipeline if its caller has gone', () => {
    const { world, time, leader, one } = strict();
    const pipeline = {};
    world.isolate(one);
    request(one, 'old', pipeline).isGone = true;
    time.advance(400);
    request(one, 'follows', pipeline).isGone = true;
    request(one, 'sent and closed').isGone = true;
    world.rejoin(one);
    time.advance(1000);
    expect(leader.journal).toEqual(['sent and closed']);
  });
});

it.each([3, 5])('a failover of %i members fails no write of a busy key', (members) => {
  const { world, time, leader } = started({ members });
  const followers = world.followers();
  const requests = [];
  for (let ms = 0; ms < 4000; ms += 20) {
    if (ms === 200) leader.stalledUntilMs = time.monotonicMs() + 60_000;
    for (const member of followers) requests.push(request(member, 'busy'));
    time.advance(20);
  }
  time.advance(1000);
  expect(new Set(requests.map(({ outcome }) => outcome))).toEqual(new Set(['done']));
});

it('a new leader applies the backlog of a slow follower', () => {
  const { world, time, leader, one, two } = started();
  leader.stalledUntilMs = time.monotonicMs() + 60_000;
  const requests = [request(one, 'key'), request(two, 'key')];
  while (world.leader === leader) time.step();
  (world.leader === one ? two : one).stalledUntilMs = time.monotonicMs() + 200;
  time.advance(2000);
  expect(requests.map(({ outcome }) => outcome)).toEqual(['done', 'done']);
});

it.each(['leader', 'one'] as const)('writes go on if %s freezes again and again', (name) => {
  const { time, [name]: member } = started();
  const requests = [];
  for (let round = 0; round < 10; round++) {
    member.stalledUntilMs = time.monotonicMs() + 300;
    time.advance(301);
    requests.push(request(member, 'key'));
    time.advance(2);
  }
  expect(requests.slice(0, 5).map(({ outcome }) => outcome)).toEqual(Array(5).fill('done'));
});

it('a clean-up outlasts the request timeout and its incarnation, and applies once', () => {
  const { world, time, leader, one } = started();
  const { incarnation, clients } = one.replica;
  const client = clients!.connect({ protocol: '', host: '', describe: () => ({}), close() {} });
  world.isolate(one);
  client.newFlow().cleanUp(journalCommand('given back'));
  time.advance(20_000);
  world.rejoin(one);
  time.advance(3000);
  expect(one.replica.incarnation).toBeGreaterThan(incarnation);
  expect(leader.journal).toEqual(['given back']);
});

describe('a restarted member that wins the election', () => {
  it('fails no write that has waited for it', () => {
    const slow: number[] = [];
    const { world, time, leader, one, two } = started({
      createEngine: (config) =>
        createRaft({ ...config, mayCampaign: () => !slow.includes(config.id) }),
    });
    slow.push(one.id, two.id);
    world.kill(leader);
    const requests = [one, two, one].map((member) => {
      time.advance(50);
      return request(member, 'busy');
    });
    time.advance(1000);
    world.start(leader);
    time.advance(3000);
    expect(world.leader).toBe(leader);
    expect(requests.map(({ outcome }) => outcome)).toEqual(['done', 'done', 'done']);
  });

  it('protects a newer write that the first member to return has not seen', () => {
    const { world, time, leader, one, two } = strict();
    world.isolate(one);
    const late = request(one, 'key');
    time.advance(400);
    const newer = request(two, 'key');
    time.advance(50);
    world.kill(leader);
    world.isolate(two);
    world.hub.heal(one.id, leader.id);
    world.start(leader);
    time.advance(3000);
    expect(world.leader).toBe(leader);
    expect([late.outcome, newer.outcome]).toEqual(['HELD_UP', 'done']);
  });
});

it('the late writes of all members share an entry, and a departed one still gives way', () => {
  const { world, time, leader, one, two } = started();
  const arrival = leader.replica.arrivals.now();
  time.advance(400);
  const indexes = [];
  const outcomes = [];
  for (const member of [one, two]) {
    const ended = (outcome) => {
      outcomes.push(outcome);
      indexes.push(member.replica.state.appliedIndex);
    };
    member.replica.submit(journalCommand('key'), {
      caller: { isGone: member === two, arrival },
      applied: ({ kind }) => ended(kind),
      failed: ({ code }) => ended(code),
    });
  }
  time.advance(500);
  expect(outcomes.sort()).toEqual(['HELD_UP', 'done']);
  expect(indexes[0]).toBe(indexes[1]);
  for (const { journal } of world.members) expect(journal).toEqual(['key']);
});

describe('after its member has lost its lease, a request', () => {
  function cutOff() {
    const { world, time, leader, one } = started();
    world.isolate(one);
    const callers = [
      request(one, 'waits', undefined, { outlivesIncarnation: true }),
      request(one, 'has gone', undefined, { outlivesIncarnation: true, isGone: true }),
      request(one, 'needs its incarnation'),
    ];
    time.advance(4000);
    world.rejoin(one);
    time.advance(2000);
    return { isDone: callers.map(({ outcome }) => outcome === 'done'), applied: leader.journal };
  }

  it('is applied once, if its caller still waits', () => {
    expect(cutOff()).toEqual({ isDone: [true, false, false], applied: ['waits'] });
  });
});
