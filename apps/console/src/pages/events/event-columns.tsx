import type { LoggedEvent } from '../../state/event-log.ts';
import { lockEventFacts } from '../../text/lock-event.ts';
import { Badge } from '../../widgets/badge.tsx';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import { LockEventBadge } from '../../widgets/lock-event-badge.tsx';
import { ProtocolTag } from '../../widgets/protocol-tag.tsx';
import type { Column } from '../../widgets/row-list.tsx';
import { Time } from '../../widgets/time.tsx';

const LEVEL_TONES = { info: 'neutral', warn: 'warning', error: 'error' } as const;

export const EVENT_COLUMNS: readonly Column<LoggedEvent>[] = [
  { name: 'time', title: 'Time', cell: ({ event }) => <Time at={event.at} /> },
  {
    name: 'kind',
    title: 'Event',
    cell: ({ source, event }) =>
      source === 'lock' ? (
        <LockEventBadge kind={event.kind} />
      ) : (
        <Badge tone={LEVEL_TONES[event.level]}>{event.kind}</Badge>
      ),
  },
  {
    name: 'tag',
    title: 'Source',
    cell: ({ source, event }) => <ProtocolTag name={source === 'lock' ? event.protocol : source} />,
  },
  {
    name: 'details',
    title: 'Details',
    cell: ({ source, event }) =>
      source === 'cluster' ? (
        <ClippedText value={event.text} isMessage={event.kind !== 'audit'} />
      ) : (
        <div class="lock-event">
          <ClippedText value={event.name} />
          <ClippedText value={event.owner} />
          <ClippedText value={lockEventFacts(event)} />
        </div>
      ),
  },
];
