import { shownName } from '@lockstep/model/names';
import type { VNode } from 'preact';
import { withLocalTimes } from '../text/time.ts';
import { Message, Text } from './text.tsx';

/** More than a row can show. A name may be a megabyte long. */
const CHARACTERS_MAX = 300;

interface Props {
  readonly value: string;
  /** The server wrote it. */
  readonly isMessage?: boolean;
}

/** One line of a client's text, cut to fit, with the rest as a tooltip. */
export function ClippedText({ value, isMessage }: Props): VNode {
  const head = value.slice(0, CHARACTERS_MAX).replace(/[\ud800-\udbff]$/, '');
  const start = value.length > CHARACTERS_MAX ? `${head}…` : value;
  return (
    <span class="clipped" title={shownName(isMessage ? withLocalTimes(start) : start)}>
      {isMessage ? <Message text={start} /> : <Text value={start} />}
    </span>
  );
}
