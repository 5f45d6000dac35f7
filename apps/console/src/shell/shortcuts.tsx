import type { VNode } from 'preact';
import { useLayoutEffect } from 'preact/hooks';
import { linkTo } from '../state/route.ts';
import { Cell, useStore } from '../state/store.ts';
import { Dialog } from '../widgets/dialog.tsx';
import { PAGES } from './pages.ts';

const HELP: readonly (readonly [keys: readonly string[], effect: string])[] = [
  [['/'], 'Search'],
  [['↓', '↑', 'j', 'k'], 'Move through the rows'],
  [['Enter'], 'Open the row'],
  [['→', '←'], 'Open or close a folder of keys'],
  [['Esc'], 'Close the details or the dialog'],
  [PAGES.map((_, index) => String(index + 1)), 'Go to a page'],
  [['?'], 'Show this list'],
];

export const isHelpOpen = new Cell(false);

function onKeyDown(event: KeyboardEvent): void {
  const { key, target } = event;
  if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey) return;
  const isTyping = (target as Element).matches('input:not([type=checkbox]), select');
  if (isTyping || document.querySelector('dialog')) return;
  const page = PAGES[Number(key) - 1];
  const rows = document.querySelector<HTMLElement>('.rows');
  const search = document.querySelector<HTMLInputElement>('.search input');
  if (search && key === '/') {
    search.focus();
    search.select();
  } else if (key === '?') isHelpOpen.set(true);
  else if (page !== undefined) location.hash = linkTo(page.id);
  else if (rows && (/^[jk]$/.test(key) || (key === 'ArrowDown' && target === document.body))) {
    rows.focus();
  } else return;
  event.preventDefault();
}

/** Handles the keys that work on every page, and lists all keys on request. */
export function Shortcuts(): VNode | null {
  useLayoutEffect(() => {
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);
  if (!useStore(isHelpOpen).value) return null;
  const close = (): void => isHelpOpen.set(false);
  return (
    <Dialog title="Keyboard shortcuts" onClose={close}>
      <dl class="pairs shortcuts">
        {HELP.map(([keys, effect]) => (
          <div key={effect}>
            <dt>
              {keys.map((key) => (
                <kbd key={key}>{key}</kbd>
              ))}
            </dt>
            <dd>{effect}</dd>
          </div>
        ))}
      </dl>
      <footer>
        <button type="button" class="button" onClick={close}>
          Close
        </button>
      </footer>
    </Dialog>
  );
}
