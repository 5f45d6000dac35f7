import type { HolderOrWaiter } from '@lockstep/admin/api';

/** Clients renew when a third or a half of the lease has passed. */
const OVERDUE_SHARE_LEFT = 1 / 3;

/** Whether every holder has missed its renewal. */
export const isRenewalOverdue = (holders: readonly HolderOrWaiter[]): boolean =>
  holders.every(
    ({ leaseMsLeft, leaseTtlMs = 0 }) =>
      leaseMsLeft !== undefined && leaseMsLeft < leaseTtlMs * OVERDUE_SHARE_LEFT,
  );
