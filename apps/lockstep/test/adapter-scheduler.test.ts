import { describe, expect, it } from 'vitest';
import { adapterScheduler } from '../src/member/node-ports.ts';

describe('the scheduler of the adapters', () => {
  it('runs what was posted before anything new comes in', async () => {
    const order: string[] = [];
    await new Promise<void>((resolve) => {
      setImmediate(() => {
        adapterScheduler.post(() => order.push('reply of this iteration'));
        adapterScheduler.post(() => order.push('another'));
        order.push('iteration');
      });
      setImmediate(() => order.push('next iteration'));
      setImmediate(resolve);
    });
    expect(order).toEqual(['iteration', 'reply of this iteration', 'another', 'next iteration']);
  });

  it('lets others pass between the pieces of long work', async () => {
    let left = 1000;
    const work = (): void => {
      if (--left > 0) adapterScheduler.post(work);
    };
    adapterScheduler.post(work);
    await new Promise((resolve) => setImmediate(resolve));
    expect(left).toBeGreaterThan(0);
  });
});
