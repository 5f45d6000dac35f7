import type { LockDetail } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { nameOf } from '../../text/client.ts';
import { lockEventFacts } from '../../text/lock-event.ts';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import { LockEventBadge } from '../../widgets/lock-event-badge.tsx';
import { Text } from '../../widgets/text.tsx';
import { Time } from '../../widgets/time.tsx';

export const LockHistory = ({ detail }: { readonly detail: LockDetail }): VNode => (
  <section>
    <h3>History</h3>
    {detail.historyGap && <p class="muted">This list may be incomplete. {detail.historyGap}</p>}
    {detail.history.length === 0 && (
      <p class="muted">This member remembers no event of this lock.</p>
    )}
    <ol class="history" aria-label="History">
      {detail.history.map((event, index) => (
        <li key={index}>
          <LockEventBadge kind={event.kind} />
          <span class="mono">
            <ClippedText
              value={[...new Set([nameOf(event) ?? event.owner, event.owner])].join(' · ')}
            />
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
