import type { Bytes } from '@lockstep/admin/api';
import type { ComponentChildren, VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { plural } from '../../text/format.ts';
import { bytesOf, hexDump, indentJson } from '../../text/value.ts';
import { Choice } from '../../widgets/choice.tsx';
import { CopyButton } from '../../widgets/copy-button.tsx';
import { Text } from '../../widgets/text.tsx';

/** How much of a long value is shown at first, and added by each "Show more". */
const STEP = 32_768;

type Form = 'JSON' | 'Text' | 'Hex';

export function ValueView({
  value,
  children,
}: {
  readonly value: Bytes;
  readonly children: ComponentChildren;
}): VNode {
  const text = 'text' in value ? value.text : undefined;
  const encoded = 'text' in value ? value.text : value.base64;
  const bytes = useMemo(() => bytesOf(value), [text, encoded]);
  const json = useMemo(() => (text === undefined ? undefined : indentJson(text)), [text]);
  const [chosen, choose] = useState<Form>();
  const [limit, setLimit] = useState(STEP);
  const forms: Form[] = ['Hex'];
  if (text !== undefined) forms.unshift('Text');
  if (json !== undefined) forms.unshift('JSON');
  const form = forms.find((one) => one === chosen) ?? forms[0]!;
  const whole = form === 'Hex' ? bytes : form === 'JSON' ? json! : text!;
  const shown = useMemo(() => {
    const start = whole.slice(0, limit);
    return <Text value={typeof start === 'string' ? start : hexDump(start)} verbatim />;
  }, [whole, limit]);
  return (
    <section>
      <div class="section-header">
        <h3>
          Value <span class="muted small">{plural(bytes.length, 'byte')}</span>
        </h3>
        <CopyButton
          label={text === undefined ? 'Copy value as base64' : 'Copy value'}
          text={() => encoded}
        />
        <Choice
          label="Form"
          options={forms.map((one) => [one, one])}
          value={form}
          onChange={choose}
        />
        {children}
      </div>
      <pre class={form === 'Hex' ? 'value' : 'value wrapped'}>
        {bytes.length === 0 ? <span class="muted">The value is empty.</span> : shown}
      </pre>
      {whole.length > limit && (
        <button type="button" class="button" onClick={() => setLimit(limit + STEP)}>
          Show more
        </button>
      )}
    </section>
  );
}
