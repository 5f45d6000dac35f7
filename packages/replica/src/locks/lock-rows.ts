// The rows of `/locks` and of `Adapter.listLocks`. They come from inspectors, as all listings do.
import { ascending, type ByteString, mapSliced, type Sliced, sortSliced } from '@lockstep/model';
import type { LockRow, StateView } from '@lockstep/state-machine';
import type { InspectLocks, LockInspector, LockObserver } from './inspector.ts';
import { keyText } from './key-text.ts';

/** Undefined when the lock is free. Plain keys with a TTL have rows too. */
export function lockRowOf(
  protocol: string,
  inspector: LockInspector,
  key: ByteString,
  clusterMs: number,
): LockRow | undefined {
  const summary = inspector.summary(key, clusterMs, true);
  if (summary === undefined) return undefined;
  const { owner, token, leaseMsLeft, waiters, closed, blockedBy } = summary;
  const name = keyText(inspector.nameOf?.(key) ?? key);
  const row = { door: protocol, name, holder: keyText(owner), token, leaseMsLeft, waiters };
  return {
    ...row,
    ...(closed && { closed }),
    ...(blockedBy && { blockedBy: keyText(blockedBy) }),
    ...inspector.rowFields?.(key, clusterMs),
  };
}

const ignore = (): void => undefined;
const NO_OBSERVER: LockObserver = {
  wantsPlainKeys: false,
  granted: ignore,
  queued: ignore,
  ended: ignore,
  changed: ignore,
  reset: ignore,
};

/** Derives an `Adapter`'s `inspectLocks` and `listLocks`. `listLocks` sorts by name. */
export function inspectedLocks(
  protocol: string,
  inspectLocks: InspectLocks,
): {
  inspectLocks: InspectLocks;
  listLocks(state: StateView, clusterMs: number): Sliced<LockRow[]>;
} {
  function* listLocks(state: StateView, clusterMs: number): Sliced<LockRow[]> {
    const inspector = inspectLocks(state, NO_OBSERVER);
    yield* inspector.load?.() ?? [];
    const rows = yield* mapSliced(inspector.keys(true), (key) =>
      key === undefined ? undefined : lockRowOf(protocol, inspector, key, clusterMs),
    );
    const sorted = yield* sortSliced(rows, (a, b) => ascending(a.name, b.name));
    // A lock whose holder changed during the scan may have been found twice.
    return yield* mapSliced(sorted.entries(), ([at, row]) =>
      sorted[at + 1]?.name === row.name ? undefined : row,
    );
  }
  return { inspectLocks, listLocks };
}
