// The one table renderer. It escapes every cell, so callers pass clients' text as it is.
import { printable } from '@lockstep/model';
import colors from 'picocolors';
import stringWidth from 'string-width';

export type Cell = string | { readonly text: string; readonly color: 'red' | 'green' | 'yellow' };
/** A title, or a column of prose that is wrapped between words. */
export type Column = string | { readonly title: string; readonly wrapAt: number };

export const red = (text: string): Cell => ({ text, color: 'red' });
export const green = (text: string): Cell => ({ text, color: 'green' });
export const yellow = (text: string): Cell => ({ text, color: 'yellow' });

/** A longer cell overflows its column. Otherwise one long name would pad every row. */
const COLUMN_WIDTH_MAX = 100;

interface Measured {
  readonly shown: string;
  readonly width: number;
}

export function printTable(columns: readonly Column[], rows: readonly (readonly Cell[])[]): void {
  console.log(renderTable(columns, rows));
}

/** Runs in time linear in the size of the text. */
export function renderTable(
  columns: readonly Column[],
  rows: readonly (readonly Cell[])[],
): string {
  const head = columns.map((column) => measure(typeof column === 'string' ? column : column.title));
  const wraps = columns.some((column) => typeof column !== 'string');
  const body = (wraps ? rows.flatMap((row) => wrapRow(columns, row)) : rows).map((row) =>
    row.map(measure),
  );
  const widths = head.map(({ width }) => width);
  for (const row of body) {
    row.forEach(({ width }, i) => {
      if (width > widths[i]! && width <= COLUMN_WIDTH_MAX) widths[i] = width;
    });
  }
  const rule = (left: string, middle: string, right: string): string =>
    left + widths.map((width) => '─'.repeat(width + 2)).join(middle) + right;
  const line = (row: readonly Measured[]): string => {
    let text = '│';
    widths.forEach((width, i) => {
      const cell = row[i] ?? EMPTY;
      text += ` ${cell.shown}${' '.repeat(Math.max(0, width - cell.width))} │`;
    });
    return text;
  };
  const top = [rule('┌', '┬', '┐'), line(head), rule('├', '┼', '┤')];
  return [...top, ...body.map(line), rule('└', '┴', '┘')].join('\n');
}

const EMPTY: Measured = { shown: '', width: 0 };
const PLAIN_ASCII = /^[ -~]*$/;

function measure(cell: Cell): Measured {
  if (typeof cell !== 'string') {
    const { shown, width } = measure(cell.text);
    return { shown: colors[cell.color](shown), width };
  }
  if (PLAIN_ASCII.test(cell)) return { shown: cell, width: cell.length };
  const shown = printable(cell);
  return { shown, width: stringWidth(shown) };
}

function wrapRow(columns: readonly Column[], row: readonly Cell[]): Cell[][] {
  const cells = row.map((cell, i): Cell[] => {
    const column = columns[i];
    return typeof cell === 'string' && typeof column === 'object'
      ? wrap(cell, column.wrapAt)
      : [cell];
  });
  const height = Math.max(...cells.map((lines) => lines.length));
  return Array.from({ length: height }, (_, at) => cells.map((lines) => lines[at] ?? ''));
}

function wrap(text: string, width: number): string[] {
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const last = lines.at(-1);
    if (last === undefined || last.length + 1 + word.length > width) lines.push(word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines;
}
