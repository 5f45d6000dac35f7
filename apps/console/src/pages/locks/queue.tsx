import type { LockDetail } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { whoText } from '../../text/client.ts';
import { formatCount, formatDuration, plural } from '../../text/format.ts';
import { ClippedText } from '../../widgets/clipped-text.tsx';

export const Queue = ({ detail: { queue, waiters } }: { readonly detail: LockDetail }): VNode => (
  <section>
    <div class="section-header">
      <h3>{plural(waiters, 'waiter')}</h3>
      <span class="muted small">Waiting for</span>
    </div>
    <ol class="queue" aria-label="Queue">
      {queue.map(({ owner, ageMs, ...who }, index) => (
        <li key={index}>
          <span class="position">{index + 1}</span>
          <span class="mono">
            <ClippedText value={owner} />
          </span>
          <span class="numeric">{ageMs === undefined ? 'unknown' : formatDuration(ageMs)}</span>
          {whoText(who) !== '' && (
            <span class="who muted">
              <ClippedText value={whoText(who)} />
            </span>
          )}
        </li>
      ))}
    </ol>
    {waiters > queue.length && (
      <p class="muted small">and {formatCount(waiters - queue.length)} more</p>
    )}
  </section>
);
