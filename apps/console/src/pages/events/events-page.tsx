import { searchFor } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { useNow } from '../../state/clock.ts';
import type { LoggedEvent } from '../../state/event-log.ts';
import { live } from '../../state/live.ts';
import { linkTo, setParams, useRoute } from '../../state/route.ts';
import { formatCount } from '../../text/format.ts';
import { lockEventFacts } from '../../text/lock-event.ts';
import { Choice } from '../../widgets/choice.tsx';
import { Icon } from '../../widgets/icon.tsx';
import { Empty } from '../../widgets/placeholder.tsx';
import { RowList } from '../../widgets/row-list.tsx';
import { SearchBox } from '../../widgets/search-box.tsx';
import { EVENT_COLUMNS } from './event-columns.tsx';

const GROUPS = [
  [undefined, 'All'],
  ['lock', 'Locks'],
  ['cluster', 'Cluster'],
  ['problems', 'Problems'],
] as const;

function isInGroup({ source, event }: LoggedEvent, group: string | undefined): boolean {
  if (group !== 'problems') return group === undefined || group === source;
  if (source === 'cluster') return event.level !== 'info';
  return event.kind === 'expired' || event.kind === 'forced';
}

function searchedTexts({ source, event }: LoggedEvent): string[] {
  if (source === 'cluster') return [`${event.kind} ${event.text}`];
  return [`${event.kind} ${event.protocol} ${event.name} ${event.owner}`, lockEventFacts(event)];
}

function openLock({ source, event }: LoggedEvent): void {
  location.hash =
    source === 'lock'
      ? linkTo('locks', { protocol: event.protocol, name: event.name })
      : linkTo('cluster');
}

export function EventsPage(): VNode {
  const { q = '', show } = useRoute().params;
  // Render on clock ticks only: a list that moves with every frame is unreadable.
  useNow();
  const { received } = live.events;
  const [pausedAt, setPausedAt] = useState<number>();
  const [resumes, setResumes] = useState(0);
  const events = useMemo(() => live.events.newestFirst(), [pausedAt ?? received]);
  const search = q.trim();
  const rows = useMemo(() => {
    const isFound = searchFor(search);
    const matches = (one: LoggedEvent): boolean => search === '' || isFound(searchedTexts(one));
    return events.filter((one) => isInGroup(one, show) && matches(one));
  }, [events, show, search]);
  const isPaused = pausedAt !== undefined;
  const pause = (): void => setPausedAt(pausedAt ?? received);
  const resume = (): void => {
    setPausedAt(undefined);
    setResumes(resumes + 1);
  };
  return (
    <div class="page">
      <header class="page-header">
        <h1>Events</h1>
        <p class="summary">
          <span>
            <b>{formatCount(rows.length)}</b> shown
          </span>
          {isPaused && (
            <span>
              <b>{formatCount(received - pausedAt)}</b> new since the pause
            </span>
          )}
        </p>
      </header>
      <div class="toolbar">
        <SearchBox label="Lock, owner or text" />
        <Choice<string | undefined>
          label="Events to show"
          options={GROUPS}
          value={show}
          onChange={(group) => setParams({ show: group })}
        />
        <button
          type="button"
          class={isPaused ? 'button primary' : 'button'}
          onClick={isPaused ? resume : pause}
        >
          <Icon name={isPaused ? 'play' : 'pause'} />
          {isPaused ? 'Resume' : 'Pause'}
        </button>
      </div>
      <RowList
        name="events"
        columns={EVENT_COLUMNS}
        rows={rows}
        filterKey={`${resumes} ${show} ${search}`}
        onOpen={openLock}
        onLeaveTop={pause}
        placeholder={
          <Empty icon="pulse" title={events.length === 0 ? 'No event yet' : 'No event matches'}>
            <p>Lock events are listed from the time you opened the console.</p>
          </Empty>
        }
      />
    </div>
  );
}
