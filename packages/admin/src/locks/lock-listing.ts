import { ascending, type ByteString, mapSliced, type Sliced, sortSliced } from '@lockstep/model';
import { lockRowOf } from '@lockstep/replica';
import type { LockRow } from '@lockstep/state-machine';
import type { TenantCaller } from '../tenants/tenant-scope.ts';
import type { LockMonitor } from './lock-monitor.ts';
import type { LockSource } from './lock-source.ts';

export interface FoundLock {
  readonly source: LockSource;
  readonly key: ByteString;
  readonly name: string;
}

/** The locks with a prefix, by name. Some may be free again by the time it returns. */
export function* findLocks(
  monitor: LockMonitor,
  prefix: string,
  withPlainKeys: boolean,
  clusterMs?: number,
  tenant?: TenantCaller,
): Sliced<FoundLock[]> {
  const found: FoundLock[] = [];
  for (const source of monitor.sources) {
    for (const key of source.inspector.keys(withPlainKeys, clusterMs)) {
      const name = key === undefined ? undefined : source.nameOf(key);
      if (
        name !== undefined &&
        monitor.tenants.hasPrefix(tenant, source, name, prefix) &&
        monitor.tenants.shows(tenant, source, key!)
      )
        found.push({ source, key: key!, name });
      yield;
    }
  }
  const sorted = yield* sortSliced(found, (a, b) => ascending(a.name, b.name));
  // A lock whose holder changed during the scan may have been found twice.
  return yield* mapSliced(sorted.entries(), ([at, lock]) => {
    const next = sorted[at + 1];
    return next?.key === lock.key && next.source === lock.source ? undefined : lock;
  });
}

/** The rows of `/locks`, by name. */
export function* lockRows(
  monitor: LockMonitor,
  clusterMs: number,
  tenant?: TenantCaller,
): Sliced<LockRow[]> {
  while (monitor.isLoading) yield;
  return yield* mapSliced(
    yield* findLocks(monitor, '', true, clusterMs, tenant),
    ({ source, key }) => {
      if (source.isHidden(key)) return undefined;
      const row = lockRowOf(source.protocol, source.inspector, key, clusterMs);
      const ownName = row && monitor.tenants.ownName(tenant, source, row.name);
      return row && ownName !== undefined ? { ...row, ownName } : row;
    },
  );
}
