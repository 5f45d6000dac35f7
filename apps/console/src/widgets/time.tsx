import type { VNode } from 'preact';
import { formatTime } from '../text/format.ts';

/** The local time of day, with the date and UTC as a tooltip. */
export function Time({ at }: { readonly at: number }): VNode {
  const utc = new Date(at).toISOString();
  return (
    <time class="numeric muted" dateTime={utc} title={utc}>
      {formatTime(at)}
    </time>
  );
}
