import type { VNode } from 'preact';
import { setParams, useRoute } from '../state/route.ts';
import { Icon } from './icon.tsx';

/** Edits the parameter `q` of the page's URL. Enter or the down arrow moves on to the rows. */
export function SearchBox({ label }: { readonly label: string }): VNode {
  const { q = '' } = useRoute().params;
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.isComposing || (event.key !== 'Enter' && event.key !== 'ArrowDown')) return;
    event.preventDefault();
    document.querySelector<HTMLElement>('.rows')?.focus();
  };
  return (
    <label class="search">
      <Icon name="search" />
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        value={q}
        onInput={(event) => setParams({ q: event.currentTarget.value || undefined })}
        onKeyDown={onKeyDown}
      />
      <kbd>/</kbd>
    </label>
  );
}
