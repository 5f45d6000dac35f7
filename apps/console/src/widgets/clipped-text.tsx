import type { VNode } from 'preact';
import { visibleText } from '../text/invisible.ts';
import { Text } from './text.tsx';

/** More than a row can show. A name may be a megabyte long. */
const CHARACTERS_MAX = 300;

/** One line of a client's text, cut to fit, with the rest as a tooltip. */
export function ClippedText({ value }: { readonly value: string }): VNode {
  const start = value.length > CHARACTERS_MAX ? `${value.slice(0, CHARACTERS_MAX)}…` : value;
  return (
    <span class="clipped" title={visibleText(start)}>
      <Text value={start} />
    </span>
  );
}
