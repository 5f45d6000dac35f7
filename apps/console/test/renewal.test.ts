import { expect, it } from 'vitest';
import { isRenewalOverdue } from '../src/state/renewal.ts';

const holder = (leaseMsLeft: number, leaseTtlMs?: number) => ({ leaseMsLeft, leaseTtlMs });

it.each([
  ['8 s of 10 left', [holder(8000, 10_000)], false],
  ['half left', [holder(5000, 10_000)], false],
  ['3 s of 10 left', [holder(3000, 10_000)], true],
  ['one of two holders that renews', [holder(1000, 10_000), holder(9000, 10_000)], false],
  ['no known TTL', [holder(3000)], false],
])('judges a renewal with %s', (_, holders, isOverdue) => {
  expect(isRenewalOverdue(holders)).toBe(isOverdue);
});
