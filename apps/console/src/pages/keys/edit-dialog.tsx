import type { KeyRecord } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { ConfirmDialog } from '../../widgets/confirm-dialog.tsx';
import { Text } from '../../widgets/text.tsx';
import { DiffView } from './diff-view.tsx';
import { useSeenKey } from './seen-key.ts';
import { NO_VALUE } from './value-at.ts';

/** A text area has only line feeds. */
const withLineEnds = (text: string, original: string): string =>
  text.replace(/\r\n?|\n/g, original.includes('\r') ? '\r\n' : '\n');

const textOf = (record: KeyRecord | undefined): string =>
  record !== undefined && 'text' in record.value ? record.value.text : '';

/** Why the key cannot be edited. Undefined if it can. */
export function editRefusal({ value, leaseMsLeft, facts }: KeyRecord): string | undefined {
  if (facts.size !== undefined) return 'This is only a preview of a collection';
  if (!('text' in value)) return 'The value is not text';
  if ((leaseMsLeft ?? facts.session) !== undefined) return 'Saving would drop its TTL or session';
  const keepsLineEnds = withLineEnds(value.text, value.text) === value.text;
  return keepsLineEnds ? undefined : 'Saving would change its line ends';
}

interface ConflictProps {
  /** Undefined: the key was deleted. */
  readonly theirs: KeyRecord | undefined;
  readonly isOwn: boolean;
  readonly isInDoubt: boolean;
  /** Called with the text to go on with, if that is not the user's own. */
  readonly onChoose: (text?: string) => void;
}

function Conflict({ theirs, isOwn, isInDoubt, onChoose }: ConflictProps): VNode {
  const refusal = theirs && editRefusal(theirs);
  const author = isOwn ? 'Your earlier request' : 'Someone else';
  return (
    <fieldset class="conflict" aria-label="Their value">
      <p>
        <strong>
          {author} has {theirs ? 'saved this value' : 'deleted the key'}.
        </strong>{' '}
        {isInDoubt && !isOwn && 'Your earlier request may have been saved before that. '}
        {refusal && `It can no longer be edited here. ${refusal}.`}
      </p>
      {textOf(theirs) !== '' && (
        <pre class="value wrapped">
          <Text value={textOf(theirs)} verbatim />
        </pre>
      )}
      {refusal === undefined && (
        <div class="actions">
          <button type="button" class="button" onClick={() => onChoose()}>
            Keep my text
          </button>
          {theirs && (
            <button type="button" class="button" onClick={() => onChoose(textOf(theirs))}>
              Edit {isOwn ? 'that' : 'their'} value
            </button>
          )}
        </div>
      )}
    </fieldset>
  );
}

interface Props {
  readonly protocol: string;
  readonly record: KeyRecord;
  readonly onClose: () => void;
}

export function EditDialog({ protocol, record, onClose }: Props): VNode {
  const { seen, isOwn, isInDoubt, write, verify } = useSeenKey(protocol, record.key, record);
  /** The version that the user has agreed to replace. */
  const [replaced, setReplaced] = useState<KeyRecord | undefined>(record);
  const [typed, setTyped] = useState(textOf(record));
  const original = textOf(replaced ?? record);
  const value = useMemo(() => ({ text: withLineEnds(typed, original) }), [typed, original]);
  const save = (reason: string): Promise<string> =>
    write(
      { action: 'put', protocol, key: record.key, value, reason },
      value,
      (revision) => `Saved as revision ${revision}.`,
    );
  const choose = (text = typed): void => {
    setTyped(text);
    setReplaced(seen);
  };
  return (
    <ConfirmDialog
      title="Edit the value"
      action="Save"
      isBlocked={seen !== replaced}
      make={save}
      verify={() => verify(value)}
      onClose={onClose}
    >
      <label class="field">
        New value
        <textarea
          autofocus
          class="value mono"
          rows={seen === replaced ? 8 : 4}
          spellcheck={false}
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
      </label>
      {seen !== replaced && (
        <Conflict theirs={seen} isOwn={isOwn} isInDoubt={isInDoubt} onChoose={choose} />
      )}
      <DiffView before={seen?.value ?? NO_VALUE} after={value} />
    </ConfirmDialog>
  );
}
