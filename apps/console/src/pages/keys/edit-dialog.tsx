import type { KeyChange, KeyChangeReply, KeyRecord } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { post } from '../../client/requests.ts';
import { showToast } from '../../state/toast.ts';
import { ConfirmDialog } from '../../widgets/confirm-dialog.tsx';
import { DiffView } from './diff-view.tsx';

/** A text area has only line feeds. */
const withLineEnds = (text: string, original: string): string =>
  text.replace(/\r\n?|\n/g, original.includes('\r') ? '\r\n' : '\n');

/** A put would drop a lease, replace a collection by its preview, or change mixed line ends. */
export const isEditable = ({ value, leaseMsLeft, facts }: KeyRecord): boolean =>
  'text' in value &&
  (leaseMsLeft ?? facts.session ?? facts.size) === undefined &&
  withLineEnds(value.text, value.text) === value.text;

interface Props {
  readonly protocol: string;
  /** What the user saw. The member refuses the write if the key has changed since. */
  readonly record: KeyRecord;
  readonly onClose: () => void;
}

export function EditDialog({ protocol, record, onClose }: Props): VNode {
  const { key, modRevision: ifRevision } = record;
  const original = 'text' in record.value ? record.value.text : '';
  const [typed, setTyped] = useState(original);
  const value = useMemo(() => ({ text: withLineEnds(typed, original) }), [typed]);
  const save = async (reason: string): Promise<void> => {
    const change: KeyChange = { action: 'put', protocol, key, value, ifRevision, reason };
    showToast(`Saved as revision ${(await post<KeyChangeReply>('key', change)).revision}.`);
  };
  return (
    <ConfirmDialog title="Edit the value" action="Save" onConfirm={save} onClose={onClose}>
      <label class="field">
        New value
        <textarea
          autofocus
          class="value mono"
          rows={8}
          spellcheck={false}
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
      </label>
      <DiffView before={record.value} after={value} />
    </ConfirmDialog>
  );
}
