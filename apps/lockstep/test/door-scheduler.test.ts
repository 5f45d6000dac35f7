import { describe, expect, it } from 'vitest';
import { doorScheduler } from '../src/member/node-ports.ts';

describe('the scheduler of the doors', () => {
  it('runs what was posted before anything new comes in', async () => {
    const order: string[] = [];
    await new Promise<void>((resolve) => {
      setImmediate(() => {
        doorScheduler.post(() => order.push('reply of this turn'));
        doorScheduler.post(() => order.push('another'));
        order.push('turn');
      });
      setImmediate(() => order.push('next turn'));
      setImmediate(resolve);
    });
    expect(order).toEqual(['turn', 'reply of this turn', 'another', 'next turn']);
  });

  it('lets others pass between the pieces of long work', async () => {
    let left = 1000;
    const work = (): void => {
      if (--left > 0) doorScheduler.post(work);
    };
    doorScheduler.post(work);
    await new Promise((resolve) => setImmediate(resolve));
    expect(left).toBeGreaterThan(0);
  });
});
