import { expect, it } from 'vitest';
import { isRenewalOverdue } from '../src/state/renewal.ts';

const holder = (leaseMsLeft: number, leaseTtlMs?: number) => ({
  token: 1,
  leaseMsLeft,
  leaseTtlMs,
});
const seen = (longestLeaseMs: number, token = 1) => ({ lock: { token }, longestLeaseMs });

it.each([
  ['8 s of 10 left', [holder(8000, 10_000)], undefined, false],
  ['half left', [holder(5000, 10_000)], undefined, false],
  ['3 s of 10 left', [holder(3000, 10_000)], undefined, true],
  [
    'one of two holders that renews',
    [holder(1000, 10_000), holder(9000, 10_000)],
    undefined,
    false,
  ],
  ['no known TTL', [holder(3000)], undefined, false],
  ['a key that had 30 s', [holder(3000)], seen(30_000), true],
  ['an earlier grant that had 30 s', [holder(3000)], seen(30_000, 0), false],
])('judges a renewal with %s', (_, holders, row, isOverdue) => {
  expect(isRenewalOverdue(holders, row)).toBe(isOverdue);
});
