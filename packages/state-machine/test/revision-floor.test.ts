import { describe, expect, it } from 'vitest';
import { revisionFloor, steppedRevision } from '../src/system/revision-floor.ts';

const NOW = Date.UTC(2027, 0, 1);
const MINUTE = 60_000;

interface State {
  readonly revision: number;
  readonly wall: number;
}

/** The first revision of a cluster restored from `source` and started at `nowMs`. */
function restoredAt(source: State, nowMs: number, bump = 0): number {
  const revision = steppedRevision(source.revision, { bump, floorFollows: true });
  return revisionFloor({ ...source, revision }, nowMs).revision;
}

describe('the revision floor', () => {
  it.each<[string, State]>([
    ['a cluster that counted from 1', { revision: 310, wall: NOW - MINUTE }],
    ['a cluster with fixed steps', { revision: 3 * 2 ** 32, wall: NOW - MINUTE }],
    ['an etcd snapshot', { revision: 310, wall: 0 }],
    ['an etcd snapshot above the floor', { revision: 2e13, wall: 0 }],
    ['a cluster above the floor', { revision: 2e13, wall: NOW - MINUTE }],
  ])('leaves a minute of writes between two restores of %s', (_name, source) => {
    const first = restoredAt(source, NOW);
    expect(first).toBeGreaterThan(source.revision);
    expect(restoredAt(source, NOW + MINUTE) - first).toBe(6_000_000);
  });

  it('starts above every earlier cluster, whichever of their snapshots is restored', () => {
    const snapshots: State[] = [{ revision: 310, wall: NOW - MINUTE }];
    let highest = 310;
    for (let round = 0; round < 50; round++) {
      const nowMs = NOW + round * MINUTE;
      const first = restoredAt(snapshots[(round * 7) % 11] ?? snapshots.at(-1)!, nowMs);
      expect(first, `round ${round}`).toBeGreaterThan(highest);
      snapshots.push({ revision: first + 1000, wall: nowMs + 1000 });
      highest = first + 5_000_000;
    }
  });

  it('stays within the 14 digits that Lua prints until 2056', () => {
    const floor = revisionFloor({ revision: 310, wall: NOW }, Date.UTC(2056, 0, 1));
    expect(floor.basis).toBe('clock');
    expect(String(floor.revision)).toHaveLength(14);
  });

  it.each([0, Date.UTC(9999, 0, 1)])('takes a fixed step with the clock at %i', (nowMs) => {
    const floor = revisionFloor({ revision: 310, wall: NOW }, nowMs);
    expect(floor).toEqual({ revision: 310 + 2 ** 32, basis: 'wrong-clock' });
  });

  it('takes at least the fixed step and the floor if the data is later than the clock', () => {
    const floor = revisionFloor({ revision: 310, wall: 0 }, NOW).revision;
    const from = (revision: number) => revisionFloor({ revision, wall: NOW + 1 }, NOW);
    expect(from(310)).toEqual({ revision: floor, basis: 'wrong-clock' });
    expect(from(floor)).toEqual({ revision: floor + 2 ** 32, basis: 'wrong-clock' });
  });

  it.each([0, NOW + MINUTE])('adds at least the bump with the clock at %i', (nowMs) => {
    expect(restoredAt({ revision: 310, wall: NOW }, nowMs, 5e13)).toBeGreaterThan(5e13 + 310);
  });
});
