import type { ComponentChildren, VNode } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { useKeptFocus, useReturnFocus } from './return-focus.ts';

interface Props {
  readonly title: string;
  /** Gets Escape, in place of `onClose`. A browser closes the dialog at the second press. */
  readonly onCancel?: () => void;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** A modal dialog, open while it is rendered. The browser keeps the focus inside it. */
export function Dialog({ title, onCancel, onClose, children }: Props): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useReturnFocus();
  useKeptFocus(dialog);
  useLayoutEffect(() => dialog.current!.showModal(), []);
  const cancel = (event: Event): void => {
    if (onCancel === undefined || !event.cancelable) return;
    event.preventDefault();
    onCancel();
  };
  return (
    <dialog ref={dialog} aria-labelledby={titleId} onCancel={cancel} onClose={onClose}>
      <h2 id={titleId}>{title}</h2>
      {children}
    </dialog>
  );
}
