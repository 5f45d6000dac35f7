import type { VNode } from 'preact';
import { splitInvisible } from '../text/invisible.ts';

interface Props {
  readonly value: string;
  readonly multiline?: boolean;
}

/** Text from a client or a member, isolated from its neighbours and with nothing hidden in it. */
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
