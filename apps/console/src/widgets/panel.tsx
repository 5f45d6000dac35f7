import { shownName } from '@lockstep/model/names';
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { CopyButton } from './copy-button.tsx';
import { Icon } from './icon.tsx';
import { ProtocolTag } from './protocol-tag.tsx';
import { useKeptFocus, useReturnFocus } from './return-focus.ts';
import { Text } from './text.tsx';

interface Props {
  /** What it shows, such as `Lock`. */
  readonly kind: string;
  readonly protocol?: string;
  readonly name: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** The details of the selected row: beside the list, or over it on a narrow screen. */
export function Panel({ kind, protocol, name, onClose, children }: Props): VNode {
  const panel = useRef<HTMLElement>(null);
  useReturnFocus();
  useKeptFocus(panel);
  useLayoutEffect(() => panel.current!.focus({ preventScroll: true }), []);
  useLayoutEffect(() => {
    const closeOnEscape = ({ key, target }: KeyboardEvent): void => {
      // In a search box that has text, Escape clears the text.
      const clears = (target as Element).matches('[type=search]:not(:placeholder-shown)');
      const isTaken = clears || document.querySelector('dialog');
      if (key === 'Escape' && !isTaken) onClose();
    };
    addEventListener('keydown', closeOnEscape);
    return () => removeEventListener('keydown', closeOnEscape);
  }, [onClose]);
  return (
    <section ref={panel} class="panel card" aria-label={`${kind} details`} tabIndex={-1}>
      <header>
        <div>
          <h2 class="mono">
            <Text value={name} />
          </h2>
          {protocol !== undefined && <ProtocolTag name={protocol} />}
        </div>
        <CopyButton label="Copy name" text={() => shownName(name)} />
        <CopyButton label="Copy link" icon="link" text={() => location.href} />
        <button
          type="button"
          class="icon-button"
          title="Close"
          aria-label="Close"
          onClick={onClose}
        >
          <Icon name="close" />
        </button>
      </header>
      <div class="panel-body">{children}</div>
    </section>
  );
}
