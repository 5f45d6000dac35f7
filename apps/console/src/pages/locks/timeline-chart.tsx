import type { History, Hold, HoldEnd, HolderOrWaiter, TimelineEvent } from '@lockstep/admin/api';
import { shownName } from '@lockstep/model/names';
import type { ComponentChildren, VNode } from 'preact';
import { linkTo } from '../../state/route.ts';
import { axisOf, extentOf, isLost } from '../../state/timeline.ts';
import { nameOf } from '../../text/client.ts';
import { plural } from '../../text/format.ts';
import { holdFacts, VALUE_NOT_KEPT } from '../../text/lock-event.ts';
import { formatTime } from '../../text/time.ts';
import { Badge, type Tone } from '../../widgets/badge.tsx';
import { ClippedText } from '../../widgets/clipped-text.tsx';
import { Message, Text } from '../../widgets/text.tsx';

const EVENTS_MAX = 20;

const ENDS: Readonly<Record<HoldEnd['kind'], string>> = {
  released: 'released',
  expired: 'expired',
  'session-closed': 'session closed',
  forced: 'forced',
  undone: 'undone by a restore',
  unknown: 'end unknown',
};

const toneOf = ({ kind, level }: TimelineEvent): Tone => {
  if (level === 'info') return kind === 'audit' ? 'neutral' : 'accent';
  return kind === 'quorum' || level === 'error' ? 'error' : 'warning';
};

const heading = (name: string | undefined, owner: string, tone: Tone, state: string): VNode => (
  <div class="lane-heading">
    <b>
      <ClippedText value={name ?? owner} />
    </b>
    <span class="mono muted small">
      {name !== undefined && name !== owner && <ClippedText value={owner} />}
    </span>
    <Badge tone={tone}>{state}</Badge>
  </div>
);

interface Props {
  readonly history: History;
  /** The clients that wait now. */
  readonly waiters: readonly HolderOrWaiter[];
  readonly namesLocks: boolean;
}

/** One lane for each hold, newest first. The cluster's events and the gaps cross all lanes. */
export function TimelineChart({ history, waiters, namesLocks }: Props): VNode {
  const { at: now, holds, gaps } = history;
  const axis = axisOf(history, waiters);
  const during = history.events.filter(({ at }) => at >= axis.from && at <= axis.until);
  // If there are too many, routine events make room for the warnings.
  const events = during
    .toSorted((a, b) => Number(a.level !== 'info') - Number(b.level !== 'info'))
    .slice(-EVENTS_MAX)
    .sort((a, b) => b.at - a.at);

  const track = (bars: ComponentChildren): VNode => (
    <div class="track" aria-hidden="true">
      {gaps.map(({ from, until }, index) => (
        <span key={`gap ${index}`} class="gap" style={extentOf(axis, from, until)} />
      ))}
      {events.map((event, index) => (
        <span
          key={index}
          class={`moment ${toneOf(event)}`}
          style={extentOf(axis, event.at, event.at)}
          title={`${formatTime(event.at)} ${event.kind}`}
        />
      ))}
      {bars}
    </div>
  );

  function holdLane(hold: Hold, index: number): VNode {
    const { protocol, name, queuedAt, grantedAt, end } = hold;
    const holder = hold.isDigest ? VALUE_NOT_KEPT : hold.holder;
    const tone = isLost(hold) ? 'error' : end ? 'neutral' : 'good';
    return (
      <li key={index}>
        {heading(nameOf(hold), holder, tone, end ? ENDS[end.kind] : 'holds')}
        {track(
          <>
            {queuedAt && grantedAt && (
              <span class="wait" style={extentOf(axis, queuedAt, grantedAt)} />
            )}
            <span class={`hold ${tone}`} style={extentOf(axis, grantedAt, end?.at ?? now)}>
              {isLost(hold) && <span class="loss">×</span>}
            </span>
          </>,
        )}
        <p class="muted small">
          {namesLocks && (
            <>
              <a href={linkTo('locks', { protocol, name })}>
                <Text value={`${protocol} ${shownName(name)}`} />
              </a>
              {' · '}
            </>
          )}
          <Text value={holdFacts(hold, now)} />
        </p>
      </li>
    );
  }

  const waitLane = (waiter: HolderOrWaiter, index: number): VNode => (
    <li key={`waiter ${index}`}>
      {heading(
        nameOf(waiter),
        waiter.owner || (waiter.client?.host ?? ''),
        'warning',
        waiter.uncertain ? 'may wait' : 'waits',
      )}
      {track(
        waiter.ageMs !== undefined && (
          <span class="wait" style={extentOf(axis, now - waiter.ageMs, now)} />
        ),
      )}
    </li>
  );

  return (
    <div class="timeline">
      {holds.length + waiters.length === 0 ? (
        <p class="muted">The journal has no such hold.</p>
      ) : (
        <div class="axis numeric muted small">
          <span>{formatTime(axis.from)}</span>
          <span>{formatTime(axis.until)}</span>
        </div>
      )}
      <ol class="lanes" aria-label="Holds and waits">
        {waiters.map(waitLane).reverse()}
        {holds.map(holdLane).reverse()}
      </ol>
      {holds.some(({ isDigest }) => isDigest) && (
        <p class="muted small digest-note">
          The history does not keep a Redis value that may be a secret. To keep the values of your
          locks, list their prefixes with <code>lockstep option redis-lock-prefixes</code>.
        </p>
      )}
      <ol class="moments small" aria-label="Cluster events and gaps">
        {events.map((event, index) => (
          <li key={index}>
            <Badge tone={toneOf(event)}>{event.kind}</Badge>
            <span>
              {formatTime(event.at)} <Text value={event.member} />:{' '}
              {event.kind === 'audit' ? <Text value={event.text} /> : <Message text={event.text} />}
            </span>
          </li>
        ))}
        {gaps.map(({ from, until, reason }, index) => (
          <li key={`gap ${index}`}>
            <Badge tone="warning">gap</Badge>
            <span>
              {from > 0 ? formatTime(from) : 'Up'} to {formatTime(until)}: <Message text={reason} />
            </span>
          </li>
        ))}
      </ol>
      {during.length > events.length && (
        <p class="muted small">and {plural(during.length - events.length, 'more event')}</p>
      )}
    </div>
  );
}
