import type { VNode } from 'preact';
import { formatTime } from '../text/time.ts';

export const Time = ({ at }: { readonly at: number }): VNode => (
  <time class="numeric" dateTime={new Date(at).toJSON()}>
    {formatTime(at)}
  </time>
);
