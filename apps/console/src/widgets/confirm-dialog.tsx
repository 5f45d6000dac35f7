import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { access } from '../state/access.ts';
import { Change, type ChangeSteps } from '../state/change.ts';
import { useStore } from '../state/store.ts';
import { showToast } from '../state/toast.ts';
import { Dialog } from './dialog.tsx';
import { Notice } from './notice.tsx';
import { Failure } from './placeholder.tsx';
import { Text } from './text.tsx';

const REASON_LENGTH_MAX = 200;

interface Props extends ChangeSteps {
  readonly title: string;
  /** The text of the button that makes the change. */
  readonly action: string;
  /** It ends and overwrites nothing. */
  readonly isGentle?: boolean | undefined;
  /** The user has something else to decide first. */
  readonly isBlocked?: boolean | undefined;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** What is known of a change that is neither plainly made nor plainly refused. */
function Progress({ change }: { readonly change: Change }): VNode | null {
  const { result, warning, isBusy, isCancelled, isInDoubt } = change;
  if (result !== undefined) {
    let title = 'Done, with a warning.';
    if (isInDoubt) title = 'An answer was lost.';
    else if (isCancelled) title = 'It was too late to cancel.';
    return (
      <Notice
        key="made"
        tone={isInDoubt && !warning ? 'good' : 'warning'}
        icon="check"
        title={title}
        isAlert
      >
        <Text value={warning ? `${result} ${warning}` : result} verbatim />
      </Notice>
    );
  }
  if (isBusy) {
    return isCancelled ? (
      <Notice key="sent" tone="warning" icon="clock" title="The request is already sent." isAlert>
        It cannot be taken back. Waiting for the answer…
      </Notice>
    ) : null;
  }
  return isInDoubt ? (
    <Notice key="doubt" tone="warning" title="Your change may have been made." isAlert>
      A request got no clear answer, and closing this dialog does not take it back.
    </Notice>
  ) : null;
}

/** Asks for the reason of a change, and makes it. It closes by itself only on a plain success. */
export function ConfirmDialog(props: Props): VNode {
  const { title, action, isGentle, isBlocked, onClose, children } = props;
  const [reason, setReason] = useState('');
  const change = useStore(useState(() => new Change())[0]);
  const { result, error, isBusy, isCancelled, isInDoubt } = change;
  const isPlainSuccess = result !== undefined && !isCancelled && !isInDoubt && !change.warning;
  useLayoutEffect(() => () => change.leave(), []);
  useLayoutEffect(() => {
    if (!isPlainSuccess) return;
    showToast(result);
    onClose();
  }, [isPlainSuccess]);

  const isOpen = result === undefined || isPlainSuccess;
  const isReady = reason.trim() !== '' && !isBusy && !isBlocked && result === undefined;
  const submit = (event: Event): void => {
    event.preventDefault();
    if (isReady) void change.send(props, reason.trim());
  };
  const cancel = (): void => (isBusy && !isCancelled ? change.cancel() : onClose());
  const mayHaveHappened = isBusy ? isCancelled : isInDoubt || !isOpen;
  return (
    <Dialog title={title} onCancel={cancel} onClose={onClose}>
      <form onSubmit={submit}>
        {isOpen && children}
        {isOpen && (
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
              {access.value?.tenant === undefined ? 'Goes to the audit log, from ' : 'From '}
              <Text value={access.value?.caller ?? ''} />.
            </small>
          </label>
        )}
        {isOpen && error && <Failure error={error} />}
        {!isPlainSuccess && <Progress change={change} />}
        <footer>
          <button type="button" class="button" onClick={cancel}>
            {mayHaveHappened ? 'Close' : 'Cancel'}
          </button>
          {isOpen && (
            <button
              type="submit"
              class={isGentle ? 'button primary' : 'button danger'}
              aria-disabled={!isReady}
            >
              {isBusy ? 'Working…' : action}
            </button>
          )}
        </footer>
      </form>
    </Dialog>
  );
}
