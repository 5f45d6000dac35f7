// Decides which rows of a long list are rendered. All rows have the height `--row-height`.
import type { RefObject } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';

const SPARE_ROWS = 4;
/** Browsers limit an element's height. A longer list scrolls faster instead. */
const HEIGHT_MAX = 8_000_000;

export interface RowWindow {
  readonly first: number;
  readonly end: number;
  readonly rowsPerPage: number;
  /** The height of the scrolled content, and the position of the row `first` in it. */
  readonly height: number;
  readonly offset: number;
  readonly scrollbarWidth: number;
  /** Scrolls as little as needed to show a row. */
  reveal(index: number): void;
}

export function useRowWindow(scroller: RefObject<HTMLElement | null>, count: number): RowWindow {
  const [view, setView] = useState({ top: 0, height: 0, rowHeight: 1, scrollbarWidth: 0 });
  useLayoutEffect(() => {
    const element = scroller.current!;
    const measure = (): void => {
      const rowHeight = Number.parseInt(
        getComputedStyle(element).getPropertyValue('--row-height'),
        10,
      );
      setView({
        top: element.scrollTop,
        height: element.clientHeight,
        rowHeight: rowHeight || 1,
        scrollbarWidth: element.offsetWidth - element.clientWidth,
      });
    };
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    element.addEventListener('scroll', measure, { passive: true });
    measure();
    return () => observer.disconnect();
  }, [scroller]);

  const { rowHeight } = view;
  const fullHeight = count * rowHeight;
  const height = Math.min(fullHeight, HEIGHT_MAX);
  const speed = fullHeight > height ? (fullHeight - view.height) / (height - view.height) : 1;
  const scrollTop = Math.max(0, Math.min(view.top, height - view.height));
  const top = scrollTop * speed;
  const first = Math.max(0, Math.floor(top / rowHeight) - SPARE_ROWS);
  return {
    first,
    end: Math.min(count, Math.ceil((top + view.height) / rowHeight) + SPARE_ROWS),
    rowsPerPage: Math.max(1, Math.floor(view.height / rowHeight)),
    height,
    offset: scrollTop + first * rowHeight - top,
    scrollbarWidth: view.scrollbarWidth,
    reveal(index) {
      const rowTop = index * rowHeight;
      const wanted = Math.min(rowTop, Math.max(top, rowTop + rowHeight - view.height));
      scroller.current!.scrollTop = wanted / speed;
    },
  };
}
