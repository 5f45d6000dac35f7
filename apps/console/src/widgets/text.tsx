import type { ComponentChildren, VNode } from 'preact';
import { splitName, splitValue, type TextPart } from '../text/invisible.ts';
import { withLocalTimes } from '../text/time.ts';

/** Words between backticks, which is how the server marks a command. */
const CODE = /(?<=^|[ (])`([^`]+)`(?=$|[ .,;:)])/;

const render = (parts: readonly TextPart[]): ComponentChildren =>
  parts.map(({ text, escaped }, index) =>
    escaped ? (
      <span key={index} class="escape">
        {text}
      </span>
    ) : (
      text
    ),
  );

interface Props {
  readonly value: string;
  /** It is a key's value or a command, and not a name. */
  readonly verbatim?: boolean;
}

/** Untrusted text, with bidirectional isolation and with invisible characters escaped. */
export const Text = ({ value, verbatim }: Props): VNode => (
  <bdi dir="ltr">{render(verbatim ? splitValue(value) : splitName(value))}</bdi>
);

/** A name within a sentence. */
export const Name = ({ value }: { readonly value: string }): VNode => (
  <span class="mono">
    <Text value={value} />
  </span>
);

/** Sentences from the server. Commands in them are set as code, and other times as everywhere. */
export const Message = ({ text }: { readonly text: string }): VNode => (
  <bdi dir="ltr">
    {text
      .split(CODE)
      .map((piece, index) =>
        index % 2 === 1 ? (
          <code key={index}>{render(splitValue(piece))}</code>
        ) : (
          render(splitValue(withLocalTimes(piece)))
        ),
      )}
  </bdi>
);
