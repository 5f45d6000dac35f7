import type { LockDetail } from '@lockstep/admin/api';
import { shownName } from '@lockstep/model/names';
import type { ComponentChildren, VNode } from 'preact';
import { useNow } from '../../state/clock.ts';
import { useIsCurrent } from '../../state/live.ts';
import type { LockRow } from '../../state/lock-table.ts';
import { isRenewalOverdue } from '../../state/renewal.ts';
import { formatCountdown } from '../../text/format.ts';
import type { Tone } from '../../widgets/badge.tsx';
import { Countdown } from '../../widgets/countdown.tsx';
import type { IconName } from '../../widgets/icon.tsx';
import { Notice } from '../../widgets/notice.tsx';
import { Text } from '../../widgets/text.tsx';

interface Props {
  readonly detail: LockDetail;
  readonly receivedAt: number;
  readonly row: LockRow | undefined;
}

const notice = (tone: Tone, icon: IconName, title: string, text: ComponentChildren): VNode => (
  <Notice tone={tone} icon={icon} title={title}>
    {text}
  </Notice>
);

/** Answers the first question about a stuck lock: will it become free by itself? */
export function LockOutlook({ detail, receivedAt, row }: Props): VNode | null {
  const now = useNow();
  if (!useIsCurrent()) return null;
  if (row?.lock.closed) {
    const left = <Countdown msLeft={row.lock.leaseMsLeft ?? 0} receivedAt={row.receivedAt} />;
    return notice('warning', 'clock', 'Lock delay.', <>No client gets this lock for {left}.</>);
  }
  if (detail.blockedBy !== undefined) {
    const key = shownName(detail.blockedBy);
    const text = `The waiters wait for ${key}, which is not part of this lock.`;
    return notice('warning', 'warning', 'Blocked by other data.', <Text value={text} />);
  }
  if (detail.holders.length === 0) return notice('good', 'unlock', 'Free.', 'No client holds it.');
  const leases = detail.holders.map(({ leaseMsLeft }) => leaseMsLeft ?? Number.POSITIVE_INFINITY);
  const msLeft = leases.reduce((a, b) => Math.max(a, b));
  if (msLeft === Number.POSITIVE_INFINITY) {
    const tone = detail.waiters > 0 ? 'warning' : 'neutral';
    return notice(tone, 'lock', 'No expiry.', 'The lock stays held until it is released.');
  }
  const left = <Countdown msLeft={msLeft} receivedAt={receivedAt} />;
  const outcome = detail.waiters > 0 ? 'passes to the next waiter' : 'becomes free';
  const ending = (
    <>
      Unless the holder renews it, the lock {outcome} in <b>{left}</b>.
    </>
  );
  const ages = detail.holders.flatMap(({ renewedMsAgo }) => renewedMsAgo ?? []);
  const ago = formatCountdown(Math.min(...ages) + now - receivedAt);
  const renewal = ages.length === 0 ? 'No renewal is recorded.' : `Last renewed ${ago} ago.`;
  if (isRenewalOverdue(detail.holders)) {
    return notice('warning', 'clock', `The lease is running down. ${renewal}`, ending);
  }
  return notice('neutral', ages.length === 0 ? 'clock' : 'pulse', renewal, ending);
}
