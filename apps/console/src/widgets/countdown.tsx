import type { VNode } from 'preact';
import { useNow } from '../state/clock.ts';
import { useIsCurrent } from '../state/live.ts';
import { formatCountdown } from '../text/format.ts';

/** The bar changes colour when less than this share of the lease is left. */
const LOW_SHARE = 0.2;

interface Props {
  readonly msLeft: number;
  /** When `msLeft` was true, by `performance.now()`. */
  readonly receivedAt: number;
  /** The length of a full bar. Left out: no bar. */
  readonly fullMs?: number;
}

/** The time left on a lease. It stands still while the page is not up to date. */
export function Countdown({ msLeft, receivedAt, fullMs }: Props): VNode {
  const now = useNow();
  const left = Math.max(0, useIsCurrent() ? msLeft - (now - receivedAt) : msLeft);
  if (fullMs === undefined) return <span class="numeric">{formatCountdown(left)}</span>;
  const share = Math.min(1, left / Math.max(fullMs, 1));
  return (
    <span class="countdown numeric">
      <span class={share < LOW_SHARE ? 'bar warning' : 'bar'}>
        <span style={{ transform: `scaleX(${share.toFixed(2)})` }} />
      </span>
      {formatCountdown(left)}
    </span>
  );
}
