// @module-tag change

import { describe, expect, it } from 'vitest';
import { rounds } from '../../../test/support/rounds.ts';
import { testEntries } from '../src/testing/log-driver.ts';
import { CrashWorld, STARTS, script, TINY } from './crash-world.ts';

/** Runs the script with a crash before disk operation `at`; false when it was not reached. */
function runUntilCrash(world: CrashWorld, at: number): boolean {
  let hasCrashed = false;
  world.disk.before = ({ number }) => {
    if (number !== at) return;
    hasCrashed = true;
    world.disk.crash();
  };
  world.open();
  world.turns.drain();
  for (const step of script(world)) {
    if (hasCrashed) break;
    step.run();
    world.turns.drain(step.turns);
  }
  world.turns.drain();
  return hasCrashed;
}

function recover(world: CrashWorld, what: string): string {
  const opened = world.open();
  world.turns.drain();
  expect(opened.error, what).toBeUndefined();
  expect(opened.state, what).toBeDefined();
  expect(['clean', 'torn'], `${what}: ${opened.state!.damage?.reason}`).toContain(
    opened.state!.health,
  );
  expect(world.judge(opened.state!), what).toBeUndefined();
  return opened.state!.health;
}

// Generous: the machine may be busy; alone each takes about a second.
const TIMEOUT_MS = 60_000;

describe.each(STARTS)('under crashes, a write-ahead log that %s', (_, options) => {
  it('keeps every promise when the power fails at any disk operation', {
    timeout: TIMEOUT_MS,
  }, () => {
    let points = 0;
    const healths = new Set<string>();
    for (let at = 1; ; at++) {
      let reached = true;
      for (let seed = 1; seed <= rounds(1, 3); seed++) {
        const world = new CrashWorld(at * 31 + seed, options);
        reached = runUntilCrash(world, at);
        const what = `operation ${at}, seed ${seed}`;
        world.crash('process');
        healths.add(recover(world, what));
        world.crash('power');
        healths.add(recover(world, `${what}, again`));
      }
      if (!reached) break;
      points += 1;
    }
    expect(points).toBeGreaterThan(100);
    expect([...healths].sort()).toEqual(['clean', 'torn']);
  });

  it('recovers when the power fails again at any operation of the recovery', {
    timeout: TIMEOUT_MS,
  }, () => {
    for (let at = 5; at < 150; at += 13) {
      for (let again = 1 + (at % rounds(5, 1)); again < 36; again += rounds(5, 1)) {
        const world = new CrashWorld(at * 77 + again, options);
        runUntilCrash(world, at);
        world.crash('process');
        const start = world.disk.operations;
        world.disk.before = ({ number }) => {
          if (number === start + again) world.disk.crash();
        };
        world.open();
        world.turns.drain();
        world.crash('power');
        recover(world, `operation ${at}, then ${again} of the recovery`);
      }
    }
  });

  it('finds the same log twice, and goes on from there', { timeout: TIMEOUT_MS }, () => {
    for (let seed = 1; seed < rounds(15, 40); seed++) {
      const world = new CrashWorld(seed, options);
      runUntilCrash(world, 40 + seed * 2);
      world.crash('process');
      const first = world.open();
      world.turns.drain();
      const before = JSON.stringify({ ...first.state, health: '' });
      world.crash('power');
      const second = world.open();
      world.turns.drain();
      expect(second.state!.health).toBe('clean');
      expect(JSON.stringify({ ...second.state, health: '' })).toBe(before);
    }
  });

  it.each(['sync', 'syncDirectory'] as const)('keeps what it found after a failed %s', (kind) => {
    for (let seed = 1; seed <= 20; seed++) {
      const world = new CrashWorld(seed, options);
      const append = (index: number): void => {
        const hardState = { term: 1, vote: 1, commit: 0 };
        world.append({ entries: testEntries(index, index, 1, 80 * seed), hardState });
        world.turns.drain();
      };
      world.open();
      world.turns.drain();
      append(1);
      world.disk.failNext(kind);
      for (let index = 2; world.failure === undefined; index++) append(index);
      world.crash('process');
      const opened = world.open();
      world.turns.drain();
      world.adopt(opened.state!);
      append(opened.state!.lastIndex + 1);
      expect(world.acknowledged).toBe(1);
      world.crash('power');
      recover(world, `seed ${seed}`);
    }
  });
});

it('a start does not copy a large segment that is intact', () => {
  const world = new CrashWorld(1, { firstSegmentBytes: 5 << 20, segmentBytes: 8192 });
  world.open();
  world.turns.drain();
  world.append({ entries: testEntries(1, 4, 1), hardState: { term: 1, vote: 1, commit: 0 } });
  world.turns.drain();
  world.crash('process');
  // The disk has no room for a copy.
  world.disk.capacityBytes = 6 << 20;
  expect(recover(world, 'the second start')).toBe('clean');
});

it('compaction keeps the last segment until the name of the next one is durable', () => {
  for (let seed = 1; seed <= 20; seed++) {
    const world = new CrashWorld(seed, TINY);
    const append = (index: number): void => {
      const hardState = { term: 1, vote: 1, commit: 0 };
      world.append({ entries: testEntries(index, index, 1, 2500), hardState });
      world.turns.advance(1);
    };
    world.open();
    world.turns.advance(1);
    for (const index of [1, 2]) append(index);
    // The compaction ends while the next segment waits for the sync of its name.
    let syncs = 0;
    world.disk.delayMs = ({ kind }) => (kind === 'syncDirectory' ? 30 * (++syncs) ** 2 : 0);
    world.compact(2);
    world.turns.advance(1);
    append(3);
    world.turns.advance(50);
    world.crash('power');
    world.disk.delayMs = undefined;
    const opened = world.open();
    world.turns.advance(10);
    expect(opened.error).toBeUndefined();
    expect(world.judge(opened.state!)).toBeUndefined();
  }
});
