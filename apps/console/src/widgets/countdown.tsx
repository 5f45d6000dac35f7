import type { VNode } from 'preact';
import { useNow } from '../state/clock.ts';
import { live, useIsCurrent } from '../state/live.ts';
import { formatCountdown } from '../text/format.ts';

/** The bar changes colour when less than this share of the lease is left. */
const LOW_SHARE = 0.2;
/** An older value does not prove expiry: the lease may have been renewed while off screen. */
const STALE_MS = 3000;

interface Props {
  readonly msLeft: number;
  /** When `msLeft` was true, by `performance.now()`. */
  readonly receivedAt: number;
  /** The length of a full bar. Left out: no bar. */
  readonly fullMs?: number;
}

/** The time left on a lease. It pauses while the page is not up to date. */
export function Countdown({ msLeft, receivedAt, fullMs }: Props): VNode {
  const now = useNow();
  const isCurrent = useIsCurrent();
  const ageMs = Math.max(0, (isCurrent ? now : live.currentAt) - receivedAt);
  const left = Math.max(0, msLeft - ageMs);
  const text = left === 0 && ageMs > STALE_MS ? '…' : formatCountdown(left);
  if (fullMs === undefined) return <span class="numeric">{text}</span>;
  const share = Math.min(1, left / Math.max(fullMs, 1));
  const tone = share < LOW_SHARE ? 'warning' : 'accent';
  return (
    <span class="countdown numeric">
      <span class={`bar ${isCurrent ? tone : 'neutral'}`}>
        <span style={{ transform: `scaleX(${share.toFixed(2)})` }} />
      </span>
      {text}
    </span>
  );
}
