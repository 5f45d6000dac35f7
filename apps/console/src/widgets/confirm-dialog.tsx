import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { RequestError } from '../client/requests.ts';
import { access, refreshAccess } from '../state/access.ts';
import { Dialog } from './dialog.tsx';
import { Failure } from './placeholder.tsx';
import { Text } from './text.tsx';

const REASON_LENGTH_MAX = 200;

interface Props {
  readonly title: string;
  /** The text of the button that makes the change. */
  readonly action: string;
  /** The user has something else to decide first. */
  readonly isBlocked?: boolean;
  readonly onConfirm: (reason: string) => Promise<void>;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** Asks for the reason of a change, makes the change, and stays open if that fails. */
export function ConfirmDialog(props: Props): VNode {
  const { title, action, isBlocked, onConfirm, onClose, children } = props;
  const [reason, setReason] = useState('');
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<RequestError>();
  const isReady = reason.trim() !== '' && !isBusy && !isBlocked;
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (!isReady) return;
    setBusy(true);
    setError(undefined);
    try {
      await onConfirm(reason.trim());
      onClose();
    } catch (thrown) {
      setError(thrown as RequestError);
      setBusy(false);
      void refreshAccess();
    }
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <form onSubmit={submit}>
        {children}
        <label class="field">
          Reason
          <input
            autofocus
            required
            autocomplete="off"
            maxLength={REASON_LENGTH_MAX}
            value={reason}
            onInput={(event) => setReason(event.currentTarget.value)}
          />
          <small>
            Goes to the audit log, from <Text value={access.value?.caller ?? ''} />.
          </small>
        </label>
        {error && <Failure error={error} />}
        {error?.outcomeUnknown && (
          <p>
            The change may have been applied, or may still be. Repeat it only if it is safe to run
            twice.
          </p>
        )}
        <footer>
          <button type="button" class="button" onClick={onClose}>
            Cancel
          </button>
          <button type="submit" class="button danger" aria-disabled={!isReady}>
            {isBusy ? 'Working…' : action}
          </button>
        </footer>
      </form>
    </Dialog>
  );
}
