import type { LockEvent } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { lockEventFacts } from '../../text/lock-event.ts';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import { LockEventBadge } from '../../widgets/lock-event-badge.tsx';
import { Text } from '../../widgets/text.tsx';
import { Time } from '../../widgets/time.tsx';

export const LockHistory = ({ events }: { readonly events: readonly LockEvent[] }): VNode => (
  <section>
    <h3>History</h3>
    {events.length === 0 && <p class="muted">This member remembers no event of this lock.</p>}
    <ol class="history" aria-label="History">
      {events.map((event, index) => (
        <li key={index}>
          <LockEventBadge kind={event.kind} />
          <span class="mono">
            <ClippedText value={event.owner} />
          </span>
          <Time at={event.at} />
          <span class="muted small event-facts">
            <Text value={lockEventFacts(event)} />
          </span>
        </li>
      ))}
    </ol>
  </section>
);
