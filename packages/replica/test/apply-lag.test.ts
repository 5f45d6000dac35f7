import { describe, expect, it } from 'vitest';
import { ApplyLag } from '../src/requests/apply-lag.ts';

describe('a member that applies slowly', () => {
  it('says so only when an entry has waited long', () => {
    const sent: string[] = [];
    const slowed: number[] = [];
    const lag = new ApplyLag({
      gossip: (name) => sent.push(name),
      slowDown: (ms) => slowed.push(ms),
    });
    for (let ms = 0; ms < 1000; ms += 5) lag.update(ms, 10, ms);
    expect(sent).toEqual([]);
    for (let ms = 1000; ms < 1100; ms += 5) lag.update(ms, 500, ms);
    expect(sent.length).toBeGreaterThan(1);
    expect([lag.received(sent[0]), lag.received('other'), slowed]).toEqual([true, false, [100]]);
  });
});
