import type { LockDetail, LockEvent } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { joinNames, nameOf } from '../../text/client.ts';
import { lockEventFacts, VALUE_NOT_KEPT } from '../../text/lock-event.ts';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import { LockEventBadge } from '../../widgets/lock-event-badge.tsx';
import { Message, Text } from '../../widgets/text.tsx';
import { Time } from '../../widgets/time.tsx';

function partyOf(event: LockEvent): string {
  const owner = event.isDigest ? VALUE_NOT_KEPT : event.owner;
  return joinNames([...new Set([nameOf(event) ?? owner, owner])]);
}

export const LockHistory = ({ detail }: { readonly detail: LockDetail }): VNode => (
  <section>
    <h3>History</h3>
    {detail.historyGap && (
      <p class="muted">
        This list may be incomplete. <Message text={detail.historyGap} />
      </p>
    )}
    {detail.history.length === 0 && (
      <p class="muted">This member remembers no event of this lock.</p>
    )}
    <ol class="history" aria-label="History">
      {detail.history.map((event, index) => (
        <li key={index}>
          <LockEventBadge kind={event.kind} />
          <span class="mono">
            <ClippedText value={partyOf(event)} />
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
