import type { VNode } from 'preact';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { useHolderSearch } from '../../state/holder-search.ts';
import { live } from '../../state/live.ts';
import { idOf, type LockOrder, type LockRow } from '../../state/lock-table.ts';
import { setParams, useRoute } from '../../state/route.ts';
import { useStore } from '../../state/store.ts';
import { formatCount } from '../../text/format.ts';
import { Flag } from '../../widgets/flag.tsx';
import { MissingMembers } from '../../widgets/missing-members.tsx';
import { Loading } from '../../widgets/placeholder.tsx';
import { ProtocolFilter } from '../../widgets/protocol-filter.tsx';
import { RowList } from '../../widgets/row-list.tsx';
import { SearchBox } from '../../widgets/search-box.tsx';
import { Message } from '../../widgets/text.tsx';
import { BridgeHint } from './bridge-hint.tsx';
import { lockColumns } from './lock-columns.tsx';
import { LockPanel } from './lock-panel.tsx';
import { NoLocks } from './no-locks.tsx';
import { PastHolders } from './past-holders.tsx';
import { NO_TIMELINE } from './timeline.tsx';

/** Unsubscribes from the data that only this page needs. */
function leave(): void {
  live.setVisible([]);
  live.includePlainKeys(false);
}

export function LocksPage(): VNode {
  const { q = '', only, contended, all, sort, protocol, name, past } = useRoute().params;
  const { locks, hasLocks } = useStore(live);
  const [visible, setVisible] = useState<readonly LockRow[]>([]);
  const order: LockOrder = sort === 'name' || sort === 'token' ? sort : 'waiters';
  const filter = { search: q, protocol: only, contendedOnly: contended === '1' };
  const selected = protocol !== undefined && name !== undefined ? { protocol, name } : undefined;
  const selectedId = selected && idOf(selected);

  useLayoutEffect(() => live.includePlainKeys(all === '1'), [all]);
  useEffect(() => {
    live.setVisible([...(selected ? [selected] : []), ...visible.map(({ lock }) => lock)]);
  }, [visible, selectedId]);
  useLayoutEffect(() => leave, []);

  const holders = useHolderSearch(q, all);
  const rows = locks.view(order, filter);
  return (
    <div class={selected || past !== undefined ? 'page split has-panel' : 'page split'}>
      <div class="list">
        <header class="page-header">
          <h1>Locks</h1>
          {hasLocks && (
            <p class="summary">
              <span>
                <b>{formatCount(locks.size)}</b> held
              </span>
              <span>
                <b>{formatCount(locks.contended)}</b> contended
              </span>
              <span>
                <b>{formatCount(locks.waiters)}</b> waiting
              </span>
              {rows.length < locks.size && (
                <span>
                  <b>{formatCount(rows.length)}</b> shown
                </span>
              )}
            </p>
          )}
        </header>
        <BridgeHint protocols={locks.protocols.size} />
        <div class="toolbar">
          <SearchBox label="Name, holder or token" />
          <ProtocolFilter seen={locks.protocols} />
          <div class="flags">
            <Flag param="contended" label="Contended" title="Only locks with waiters" />
            <Flag param="all" label="TTL keys" title="Also plain keys that merely have a TTL" />
            <button
              type="button"
              class="button"
              title="Past holders of the name in the search box, or of all locks"
              onClick={() =>
                setParams(
                  { past: q.trim(), before: undefined, protocol: undefined, name: undefined },
                  'push',
                )
              }
            >
              Past holders
            </button>
          </div>
        </div>
        <MissingMembers missing={holders.data?.missing} title="Some clients were not searched" />
        {holders.error && (
          <p class="muted small">
            Holders' hosts and names were not searched: <Message text={holders.error.message} />.
          </p>
        )}
        <RowList
          name="locks"
          columns={lockColumns(order)}
          rows={rows}
          selectedId={selectedId}
          filterKey={JSON.stringify([order, filter])}
          placeholder={
            holders.isPending ? (
              <Loading what="the holders" />
            ) : (
              <NoLocks includesPlainKeys={all === '1'} />
            )
          }
          onOpen={({ lock }) =>
            setParams({ ...NO_TIMELINE, protocol: lock.protocol, name: lock.name }, 'push')
          }
          onVisible={setVisible}
        />
      </div>
      {selected && <LockPanel key={selectedId} {...selected} />}
      {!selected && past !== undefined && <PastHolders key={past} search={past} />}
    </div>
  );
}
