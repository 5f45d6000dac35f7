import { SINCE } from '@lockstep/model';
import { TENANTS_SHARE } from '../contract.ts';
import type { Store } from './store.ts';

/** Whether the cluster has used half of the space that it keeps back from tenants. */
export function isTight({ liveBytes, quotaBytes, memoryBytes, memoryLimitBytes }: Store): boolean {
  const used = Math.max(liveBytes / quotaBytes, memoryLimitBytes && memoryBytes / memoryLimitBytes);
  return used > (1 + TENANTS_SHARE) / 2;
}

/** Whether to leave out records that no quota counts, and that no lock needs to be safe. */
export function savesSpace(store: Store): boolean {
  const { outOfSpace, tenants, meta } = store;
  if (outOfSpace) return true;
  return !!tenants?.directory.size && meta.featureLevel >= SINCE.tenantShares && isTight(store);
}
