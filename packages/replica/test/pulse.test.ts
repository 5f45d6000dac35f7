import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Pulse } from '../src/node/pulse.ts';

describe('the pulse', () => {
  beforeEach(() => void vi.useFakeTimers({ now: 0 }));
  afterEach(() => void vi.useRealTimers());

  it('runs checks that started at different times on one timer, each at its interval', () => {
    const pulse = new Pulse(Date.now);
    const [ticks, checks]: [number[], number[]] = [[], []];
    const timers = [pulse.every(50, () => ticks.push(Date.now()))];
    vi.advanceTimersByTime(20);
    timers.push(pulse.every(100, () => checks.push(Date.now())));
    vi.advanceTimersByTime(280);
    expect(ticks).toEqual([50, 100, 150, 200, 250, 300]);
    expect(checks).toEqual([100, 200, 300]);
    expect(vi.getTimerCount()).toBe(1);
    for (const timer of timers) timer.cancel();
    expect(vi.getTimerCount()).toBe(0);
  });

  it('keeps a shorter interval exactly', () => {
    const ticks: number[] = [];
    new Pulse(Date.now).every(10, () => ticks.push(Date.now()));
    vi.advanceTimersByTime(30);
    expect(ticks).toEqual([10, 20, 30]);
  });

  it('runs a check once, and at once, after a stall', () => {
    let stalledMs = 0;
    const check = vi.fn();
    new Pulse(() => Date.now() + stalledMs).every(1000, check);
    stalledMs = 5000;
    vi.advanceTimersByTime(50);
    expect(check).toHaveBeenCalledTimes(1);
    vi.advanceTimersByTime(950);
    expect(check).toHaveBeenCalledTimes(1);
  });
});
