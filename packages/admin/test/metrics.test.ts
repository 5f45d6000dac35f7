import type { Clock } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Metrics } from '../src/metrics.ts';

describe('metrics', () => {
  it('are rendered once for all who ask at the same time, and anew afterwards', async () => {
    let reads = 0;
    const status = () => {
      reads++;
      return {
        role: 'leader',
        term: 1,
        appliedIndex: reads,
        commitIndex: 1,
        logBytes: 0,
        pendingCommands: 0,
        leader: 1,
      };
    };
    const state = {
      revision: 1,
      liveBytes: 0,
      memoryBytes: 0,
      memoryLimitBytes: 0,
      option: () => 0,
    };
    const replica = { status, state } as unknown as Replica;
    const metrics = new Metrics(replica);
    const first = metrics.text();
    expect(metrics.text()).toBe(first);
    await first;
    const before = reads;
    expect(await metrics.text()).not.toBe(await first);
    expect(reads).toBeGreaterThan(before);
  });

  it('let other work run while they are slow to render', async () => {
    let nowMs = 0;
    const now = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    onTestFinished(() => now.mockRestore());
    let turns = 0;
    const status = () => {
      nowMs += 10;
      setImmediate(() => turns++);
      return { term: turns, commitIndex: turns, appliedIndex: 1, logBytes: 0, pendingCommands: 0 };
    };
    const state = {
      revision: 1,
      liveBytes: 0,
      memoryBytes: 0,
      memoryLimitBytes: 0,
      option: () => 0,
    };
    const text = await new Metrics({ status, state } as unknown as Replica).text();
    const read = (name) => Number(new RegExp(`^lockstep_${name} (.+)$`, 'm').exec(text)![1]);
    expect(read('commit_index')).toBe(read('term') + 1);
  });
});

describe('the delay of the event loop', () => {
  it('is reported once after a stall, also in the series of prom-client', async () => {
    let nowMs = 0;
    const now = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    onTestFinished(() => now.mockRestore());
    const every = vi.fn<NonNullable<Clock['every']>>();
    const state = {
      revision: 1,
      liveBytes: 0,
      memoryBytes: 0,
      memoryLimitBytes: 0,
      option: () => 0,
    };
    const status = { term: 1, appliedIndex: 1, commitIndex: 1, logBytes: 0, pendingCommands: 0 };
    const replica = { status: () => status, state } as unknown as Replica;
    const metrics = new Metrics(replica, undefined, { every } as unknown as Clock);
    const [intervalMs, sample] = every.mock.calls[0]!;
    for (const lateMs of [0, 0, 400]) {
      nowMs += intervalMs + lateMs;
      sample();
    }
    const read = (text: string, name: string) =>
      Number(new RegExp(`^${name}_seconds (.*)`, 'm').exec(text)?.[1]);
    const [first, second] = [await metrics.text(), await metrics.text()];
    for (const name of ['lockstep_event_loop_delay_max', 'nodejs_eventloop_lag_max']) {
      expect(read(first, name)).toBeCloseTo(0.4);
      expect(read(second, name)).toBe(0);
    }
    expect(read(first, 'nodejs_eventloop_lag_p50')).toBeCloseTo(0);
    expect(read(first, 'nodejs_eventloop_lag_p99')).toBeCloseTo(0.4);
  });
});
