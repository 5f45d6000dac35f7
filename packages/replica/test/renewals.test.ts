import { describe, expect, it } from 'vitest';
import { Renewals } from '../src/requests/renewals.ts';

describe('renewals', () => {
  const told: string[] = [];
  const waiter = (name: string) => ({
    renewed: (alive: boolean) => told.push(`${name} ${alive}`),
    failed: () => told.push(`${name} failed`),
  });

  it('are in flight as one group, whose stale copies answer nobody', () => {
    const renewals = new Renewals(1, 1, 50);
    told.length = 0;
    renewals.add(11, waiter('a'), 9000);
    const first = renewals.take(1000)!;
    renewals.add(12, waiter('b'), 9000);
    expect(renewals.take(1001)).toBe(undefined);
    renewals.renewed(first, [true]);
    const second = renewals.take(1002)!;
    renewals.renewed(first, [false]);
    renewals.resend();
    expect(renewals.take(1060)).toEqual(second);
    renewals.renewed(second, [false]);
    expect(told).toEqual(['a true', 'b false']);
  });

  it('join a group that is sent again, and are answered only by a copy that has them', () => {
    const renewals = new Renewals(1, 1, 50);
    told.length = 0;
    renewals.add(11, waiter('a'), 9000);
    const first = renewals.take(1000)!;
    renewals.add(12, waiter('b'), 9000);
    renewals.resend();
    const longer = renewals.take(1010)!;
    expect(longer.leases).toEqual([11, 12]);
    renewals.renewed(first, [true]);
    expect(told).toEqual(['a true']);
    const next = renewals.take(1100)!;
    renewals.renewed(longer, [true, true]);
    renewals.renewed(next, [false]);
    expect(told).toEqual(['a true', 'b false']);
  });

  it('leave when as many are there as were answered, and no more are coming', () => {
    const renewals = new Renewals(1, 1, 50);
    for (const lease of [11, 12]) renewals.add(lease, waiter('any'), 9000);
    renewals.renewed(renewals.take(1000)!, [true, true]);
    renewals.add(13, waiter('any'), 9000);
    expect(renewals.take(1001)).toBe(undefined);
    expect(renewals.delayMs(1010)).toBe(40);
    renewals.add(14, waiter('any'), 9000);
    expect(renewals.take(1011)).toBe(undefined);
    expect(renewals.delayMs(1011)).toBe(0);
    renewals.add(15, waiter('any'), 9000);
    expect(renewals.take(1011)).toBe(undefined);
    expect(renewals.take(1011)).toMatchObject({ leases: [13, 14, 15] });
  });

  it('wait for the others an interval at most', () => {
    const renewals = new Renewals(1, 1, 50);
    for (const lease of [11, 12]) renewals.add(lease, waiter('any'), 9000);
    renewals.renewed(renewals.take(1000)!, [true, true]);
    renewals.add(13, waiter('any'), 9000);
    expect(renewals.take(1049)).toBe(undefined);
    expect(renewals.take(1050)).toMatchObject({ leases: [13] });
  });
});
