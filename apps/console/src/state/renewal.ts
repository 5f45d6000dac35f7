import type { HolderOrWaiter } from '@lockstep/admin/api';
import type { LockRow } from './lock-table.ts';

/** Clients renew when a third or a half of the lease has passed. */
const OVERDUE_SHARE_LEFT = 1 / 3;

/**
 * Whether every holder has missed its renewal. A Redis key does not record its TTL, so the longest
 * time left that the page has seen for the grant stands for it.
 */
export function isRenewalOverdue(
  holders: readonly HolderOrWaiter[],
  row: Pick<LockRow, 'lock' | 'longestLeaseMs'> | undefined,
): boolean {
  return holders.every(({ token, leaseMsLeft, leaseTtlMs }) => {
    const fullMs = leaseTtlMs ?? (row?.lock.token === token ? row?.longestLeaseMs : undefined);
    return leaseMsLeft !== undefined && leaseMsLeft < (fullMs ?? 0) * OVERDUE_SHARE_LEFT;
  });
}
