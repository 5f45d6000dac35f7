import type { VNode } from 'preact';
import { splitInvisible } from '../text/invisible.ts';

interface Props {
  readonly value: string;
  readonly multiline?: boolean;
}

/** Untrusted text, with bidirectional isolation and with invisible characters escaped. */
export const Text = ({ value, multiline }: Props): VNode => (
  <bdi dir="ltr">
    {splitInvisible(value, multiline).map(({ text, escaped }, index) =>
      escaped ? (
        <span key={index} class="escape">
          {text}
        </span>
      ) : (
        text
      ),
    )}
  </bdi>
);
