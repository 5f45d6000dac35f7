import type { VNode } from 'preact';

interface Props {
  /** The text of the button that returns to the first page. */
  readonly newest: string;
  /** Undefined: there is no such page. */
  readonly onEarlier: (() => void) | undefined;
  readonly onNewest: (() => void) | undefined;
}

/** Turns the pages of a history. A button with no page to go to stays while it is focused. */
export const Pager = ({ newest, onEarlier, onNewest }: Props): VNode => (
  <>
    <button type="button" class="button pager" aria-disabled={!onEarlier} onClick={onEarlier}>
      Earlier
    </button>
    <button type="button" class="button pager" aria-disabled={!onNewest} onClick={onNewest}>
      {newest}
    </button>
  </>
);
