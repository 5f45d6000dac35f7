import type { LockDetail } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { whoText } from '../../text/client.ts';
import { formatCount, formatDuration, plural } from '../../text/format.ts';
import { ClippedText } from '../../widgets/clipped-text.tsx';

export const Queue = ({
  detail: { queue, waiters, unqueued = [] },
}: {
  readonly detail: LockDetail;
}): VNode => (
  <section>
    <div class="section-header">
      <h3>{plural(waiters + unqueued.length, 'waiter')}</h3>
      <span class="muted small">Waiting for</span>
    </div>
    <ol class="queue" aria-label="Queue">
      {[...queue, ...unqueued].map(({ owner, ageMs, uncertain, ...who }, index) => (
        <li key={index}>
          <span class="position" title={index < queue.length ? undefined : 'Not in a queue'}>
            {index < queue.length ? index + 1 : '–'}
          </span>
          <span class="two-lines">
            {whoText(who) !== '' && <ClippedText value={whoText(who)} />}
            <span class="mono muted">
              <ClippedText value={owner} />
            </span>
          </span>
          <span class="numeric">
            {uncertain ? 'may wait' : ageMs === undefined ? 'unknown' : formatDuration(ageMs)}
          </span>
        </li>
      ))}
    </ol>
    {waiters > queue.length && (
      <p class="muted small">and {formatCount(waiters - queue.length)} more</p>
    )}
  </section>
);
