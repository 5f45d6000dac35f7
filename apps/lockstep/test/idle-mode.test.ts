import { nodeClock } from '@lockstep/replica/node';
import { expect, it, vi } from 'vitest';
import { followIdleness } from '../src/member/idle-mode.ts';

it.each(['revision', 'ms'] as const)(
  'saves memory from 30 idle seconds until %s rises',
  (rising) => {
    const used = { revision: 1, ms: 0 };
    const runtime = { v8: '13.6.1', processorMs: () => used.ms, setFlags: vi.fn() };
    let check = (): void => {};
    const every = (_: number, callback: () => void) => {
      check = callback;
      return { cancel: () => {} };
    };
    const flagsDuring = (seconds: number): string[] => {
      const { mock } = runtime.setFlags.mockClear();
      for (let i = 0; i < seconds; i++) check();
      return mock.calls.flat();
    };
    followIdleness({ ...nodeClock, every }, () => used.revision, runtime);
    expect(flagsDuring(29)).toEqual([]);
    expect(flagsDuring(5)).toEqual(['--memory-saver-mode']);
    used[rising] += 100;
    expect(flagsDuring(1)).toEqual(['--no-memory-saver-mode']);
    expect(flagsDuring(29)).toEqual([]);
  },
);
