// biome-ignore-all lint/a11y/useSemanticElements: a table element cannot scroll a window of rows
// biome-ignore-all lint/a11y/useFocusableInteractive: the grid has the focus, and names its row
// biome-ignore-all lint/a11y/useKeyWithClickEvents: the grid handles the keys for its rows
import type { AriaAttributes, ComponentChildren, VNode } from 'preact';
import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Icon } from './icon.tsx';
import { useRowWindow } from './row-window.ts';

export interface Column<Row> {
  /** The class of its cells. */
  readonly name: string;
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  readonly sort?: {
    readonly direction: 'ascending' | 'descending';
    readonly isActive: boolean;
    readonly activate: () => void;
  };
}

interface Props<Row> {
  /** Names the list, and is the class that lays out its columns. */
  readonly name: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  /** Shown when there are no rows. */
  readonly placeholder: ComponentChildren;
  readonly selectedId?: string | undefined;
  /** The list returns to its top when this changes. */
  readonly filterKey?: string;
  readonly onOpen?: (row: Row) => void;
  /** Makes it a tree, whose rows the left and right arrows close and open. */
  readonly tree?: {
    readonly attributes: (row: Row) => AriaAttributes;
    readonly setOpen: (row: Row, isOpen: boolean) => void;
  };
  readonly onVisible?: (rows: readonly Row[]) => void;
  /** Called when the user scrolls or moves away from the first row. */
  readonly onLeaveTop?: () => void;
}

const Heading = <Row,>({ name, title, sort }: Column<Row>): VNode => (
  <div role="columnheader" class={name} aria-sort={sort?.isActive ? sort.direction : undefined}>
    {sort === undefined ? (
      title
    ) : (
      <button type="button" title={`Sort by ${title.toLowerCase()}`} onClick={sort.activate}>
        {title}
        <Icon name="down" />
      </button>
    )}
  </div>
);

/** A table of any length, which renders only the rows on screen. It is one stop for the Tab key. */
export function RowList<Row extends { readonly id: string }>(props: Props<Row>): VNode {
  const { name, columns, rows, selectedId, filterKey, onOpen, tree, onVisible, onLeaveTop } = props;
  const grid = useRef<HTMLDivElement>(null);
  const scroller = useRef<HTMLDivElement>(null);
  const { first, end, rowsPerPage, height, offset, scrollbarWidth, reveal } = useRowWindow(
    scroller,
    rows.length,
  );
  // Track the row's id, so that the cursor stays on it when other rows are added or removed.
  const [cursor, setCursor] = useState<{ readonly id: string; readonly index: number }>();
  const cursorElementId = useId();
  const visible = rows.slice(first, end);
  const cursorId = cursor?.id ?? rows[0]?.id;

  useLayoutEffect(() => {
    scroller.current!.scrollTop = 0;
    setCursor(undefined);
  }, [filterKey]);
  useEffect(() => onVisible?.(visible), [onVisible && visible.map(({ id }) => id).join('\n')]);

  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.target !== grid.current || event.ctrlKey || event.metaKey || event.altKey) return;
    const found = rows.findIndex(({ id }) => id === cursorId);
    const index = found >= 0 ? found : (cursor?.index ?? 0);
    const targets: Readonly<Record<string, number>> = {
      ArrowDown: index + 1,
      j: index + 1,
      ArrowUp: index - 1,
      k: index - 1,
      PageDown: index + rowsPerPage,
      PageUp: index - rowsPerPage,
      Home: 0,
      End: rows.length - 1,
    };
    const [row, target] = [rows[found], targets[event.key]];
    if (target !== undefined && rows.length > 0) {
      const next = Math.max(0, Math.min(rows.length - 1, target));
      setCursor({ id: rows[next]!.id, index: next });
      reveal(next);
      if (next > 0) onLeaveTop?.();
    } else if (row !== undefined && event.key === 'Enter') onOpen?.(row);
    else if (row !== undefined && tree && /^Arrow(Left|Right)$/.test(event.key)) {
      tree.setOpen(row, event.key === 'ArrowRight');
    } else return;
    event.preventDefault();
  };

  const click = (row: Row, index: number): void => {
    setCursor({ id: row.id, index });
    // A drag that selects text ends with a click too.
    if (getSelection()?.isCollapsed !== false) onOpen?.(row);
  };

  return (
    <div
      ref={grid}
      role="grid"
      {...(tree && { role: 'treegrid' })}
      class={`rows card ${name}${onOpen ? ' openable' : ''}`}
      aria-label={name}
      aria-rowcount={rows.length + 1}
      aria-activedescendant={
        visible.some(({ id }) => id === cursorId) ? cursorElementId : undefined
      }
      tabIndex={0}
      onKeyDown={onKeyDown}
      onFocusIn={({ target }) => target === scroller.current && grid.current!.focus()}
    >
      <div
        role="row"
        class="row headings"
        aria-rowindex={1}
        style={{ '--scrollbar-width': `${scrollbarWidth}px` }}
      >
        {columns.map((column) => (
          <Heading key={column.name} {...column} />
        ))}
      </div>
      <div
        ref={scroller}
        class="scroller"
        onScroll={({ currentTarget }) => currentTarget.scrollTop > 0 && onLeaveTop?.()}
        tabIndex={-1}
      >
        {rows.length === 0 && props.placeholder}
        <div class="extent" style={{ height: `${height}px` }}>
          <div role="rowgroup" style={{ transform: `translateY(${offset}px)` }}>
            {visible.map((row, position) => (
              <div
                key={row.id}
                id={row.id === cursorId ? cursorElementId : undefined}
                role="row"
                class={row.id === cursorId ? 'row cursor' : 'row'}
                aria-rowindex={first + position + 2}
                aria-selected={row.id === selectedId}
                onClick={() => click(row, first + position)}
                {...tree?.attributes(row)}
              >
                {columns.map((column) => (
                  <div key={column.name} role="gridcell" class={column.name}>
                    {column.cell(row)}
                  </div>
                ))}
              </div>
            ))}
          </div>
        </div>
      </div>
    </div>
  );
}
