import { expect, it } from 'vitest';
import { COSTLY_WINDOW_MS, Windows } from '../src/scheduler/windows.ts';

/** The costly window after many commands, each followed by `busyMs` outside its apply. */
function windowAfter(commandMs: number, busyMs: number): number {
  const windows = new Windows();
  for (let i = 0; i < 2000; i++) {
    windows.applied(windows.costly, commandMs, commandMs, 0);
    windows.wasBusy(busyMs);
  }
  windows.resize(0);
  return windows.costly.limitMs;
}

it.each([0.1, 1, 5])('holds fewer commands of %s ms at a member with a fifth of a core', (ms) => {
  expect(windowAfter(ms, 0)).toBe(COSTLY_WINDOW_MS);
  expect(windowAfter(ms, 4 * ms)).toBeLessThanOrEqual(COSTLY_WINDOW_MS / 5);
});

it("keeps some room beside any amount of other members' work", () => {
  expect(windowAfter(1, 1000)).toBeGreaterThan(COSTLY_WINDOW_MS / 10);
});
