import { describe, expect, it } from 'vitest';
import { ClusterClock } from '../src/leader/cluster-clock.ts';

describe('cluster time', () => {
  it('advances by at most one step per turn and only while it runs', () => {
    const clock = new ClusterClock(100);
    clock.begin(5000, 10);
    clock.advance(40.5, true);
    expect(clock.now).toBe(5030);
    clock.advance(30_000, true);
    expect(clock.now).toBe(5130);
    clock.advance(30_050, false);
    clock.advance(30_060, true);
    expect(clock.now).toBe(5140);
  });
});
