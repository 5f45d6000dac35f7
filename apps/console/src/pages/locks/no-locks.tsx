import type { VNode } from 'preact';
import { live, useCluster } from '../../state/live.ts';
import { setParams } from '../../state/route.ts';
import { Empty, Loading } from '../../widgets/placeholder.tsx';

/** Says why the table of locks is empty. */
export function NoLocks({ includesPlainKeys }: { readonly includesPlainKeys: boolean }): VNode {
  const cluster = useCluster();
  if (!live.hasLocks && cluster?.quorum === false) {
    return <Empty icon="warning" title="Locks are not known without a quorum" />;
  }
  if (!live.hasLocks) return <Loading what="locks" />;
  const isFiltered = live.locks.size > 0;
  const clear = (): void => setParams({ q: undefined, only: undefined, contended: undefined });
  return (
    <Empty
      icon={isFiltered ? 'search' : 'unlock'}
      title={isFiltered ? 'No held lock matches' : 'No lock is held'}
    >
      {!isFiltered && <p>A lock appears here as soon as a client of any protocol takes it.</p>}
      <div class="actions">
        {isFiltered && (
          <button type="button" class="button" onClick={clear}>
            Clear the filters
          </button>
        )}
        {!includesPlainKeys && (
          <button type="button" class="button" onClick={() => setParams({ all: 1 })}>
            Include plain keys with a TTL
          </button>
        )}
      </div>
    </Empty>
  );
}
