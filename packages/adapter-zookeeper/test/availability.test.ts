import { expect, test } from 'vitest';
import { Availability } from '../src/local/availability.ts';

test('elections and outages are counted, and how long they took', () => {
  const seen = new Availability();
  seen.look({ hasLeader: true, leads: false, inService: true }, 0, 0);
  seen.look({ hasLeader: false, leads: false, inService: false }, 100, 0);
  seen.look({ hasLeader: false, leads: false, inService: false }, 200, 100);
  seen.look({ hasLeader: true, leads: true, inService: false }, 350, 250);
  seen.look({ hasLeader: true, leads: true, inService: true }, 400, 300);
  seen.look({ hasLeader: true, leads: true, inService: true }, 900, 300);
  expect(seen.lookingCount).toBe(1);
  expect([seen.elections.count, seen.elections.sum]).toEqual([1, 250]);
  expect([seen.outages.count, seen.outages.sum]).toEqual([1, 300]);
  expect(seen.leaderOutages.sum).toBe(300);
  expect(seen.leadsSinceMs).toBe(350);
});
