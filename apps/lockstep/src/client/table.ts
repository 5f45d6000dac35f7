// The one table renderer. It escapes every cell, so callers pass clients' text as it is.

import { styleText } from 'node:util';
import { printable } from '@lockstep/model';
import stringWidth from 'string-width';

export type Cell = string | { readonly text: string; readonly color: 'red' | 'green' | 'yellow' };
export type Column = string | ColumnRules;

interface ColumnRules {
  readonly title: string;
  /** For prose, which is wrapped between words. */
  readonly wrapAt?: number;
  /** In a table that is too wide: cut the middle out of long cells, or move them below the row. */
  readonly ifTooWide?: 'cut' | 'below';
}

export const cut = (title: string): Column => ({ title, ifTooWide: 'cut' });

export const red = (text: string): Cell => ({ text, color: 'red' });
export const yellow = (text: string): Cell => ({ text, color: 'yellow' });
export const green = (text: string): Cell => ({ text, color: 'green' });

/** A longer cell overflows its column. Otherwise one long name would pad every row. */
const COLUMN_WIDTH_MAX = 100;
const CUT_WIDTH_MIN = 8;

interface Measured {
  readonly shown: string;
  readonly width: number;
}

export function printTable(columns: readonly Column[], rows: readonly (readonly Cell[])[]): void {
  console.log(renderTable(columns, rows, terminalWidth()));
}

/** Undefined for a pipe or a file, which gets every cell whole. */
export const terminalWidth = (): number | undefined =>
  (process.stdout.isTTY && process.stdout.columns) || undefined;

/** Runs in time linear in the size of the text. */
export function renderTable(
  columns: readonly Column[],
  rows: readonly (readonly Cell[])[],
  widthMax = Number.POSITIVE_INFINITY,
): string {
  const rules = columns.map((one): ColumnRules => (typeof one === 'string' ? { title: one } : one));
  const head = rules.map(({ title }) => measure(title));
  const wraps = rules.some(({ wrapAt }) => wrapAt !== undefined);
  const body = (wraps ? rows.flatMap((row) => wrapRow(rules, row)) : rows).map((row) =>
    row.map(measure),
  );
  const isCut = rules.map(({ ifTooWide }) => ifTooWide !== undefined && Number.isFinite(widthMax));
  const widths = head.map(({ width }) => width);
  for (const row of body) {
    row.forEach(({ width }, i) => {
      if (width > widths[i]! && (isCut[i] || width <= COLUMN_WIDTH_MAX)) widths[i] = width;
    });
  }
  const inRow = fit(rules, widths, widthMax);
  const inner = tableWidth(inRow, widths) - 4;
  const rule = (left: string, middle: string, right: string): string =>
    left + inRow.map((i) => '─'.repeat(widths[i]! + 2)).join(middle) + right;
  const line = (row: readonly Measured[]): string => {
    const cells = inRow.map((i) => padded(row[i] ?? EMPTY, widths[i]!, isCut[i]!));
    return `│ ${cells.join(' │ ')} │`;
  };
  const lines = (row: readonly Measured[]): string[] => [
    line(row),
    ...row
      .filter(({ width }, i) => width > 0 && !inRow.includes(i))
      .flatMap(({ shown }) => wrap(shown, inner - 4))
      .map((text) => `│     ${padded(measure(text), inner - 4, true)} │`),
  ];
  const top = [rule('┌', '┬', '┐'), line(head), rule('├', '┼', '┤')];
  return [...top, ...body.flatMap(lines), rule('└', '┴', '┘')].join('\n');
}

const tableWidth = (inRow: readonly number[], widths: readonly number[]): number =>
  inRow.reduce((sum, i) => sum + widths[i]! + 3, 1);

/** Returns the columns that stay in the row, and narrows `widths`, the widest first. */
function fit(rules: readonly ColumnRules[], widths: number[], widthMax: number): number[] {
  const all = [...rules.keys()];
  if (tableWidth(all, widths) <= widthMax) return all;
  const inRow = all.filter((i) => rules[i]!.ifTooWide !== 'below');
  const cut = inRow.filter((i) => rules[i]!.ifTooWide === 'cut');
  for (let most = widthMax; most >= CUT_WIDTH_MIN && tableWidth(inRow, widths) > widthMax; most--) {
    for (const i of cut) widths[i] = Math.min(widths[i]!, most);
  }
  return inRow;
}

function padded(cell: Measured, width: number, mayCut: boolean): string {
  const { shown, width: used } = mayCut && cell.width > width ? cutMiddle(cell.shown, width) : cell;
  return shown + ' '.repeat(Math.max(0, width - used));
}

/** Names and owners differ at either end, so both ends stay. */
function cutMiddle(text: string, width: number): Measured {
  const within = (characters: readonly string[], most: number): string[] => {
    let used = 0;
    return characters.filter((character) => {
      used += stringWidth(character);
      return used <= most;
    });
  };
  const start = within([...text.slice(0, 2 * width)], Math.floor(width / 2)).join('');
  const end = within([...text.slice(-2 * width)].reverse(), width - 1 - stringWidth(start));
  return measure(`${start}…${end.reverse().join('')}`);
}

const EMPTY: Measured = { shown: '', width: 0 };
const PLAIN_ASCII = /^[ -~]*$/;

function measure(cell: Cell): Measured {
  if (typeof cell !== 'string') {
    const { shown, width } = measure(cell.text);
    return { shown: styleText(cell.color, shown), width };
  }
  if (PLAIN_ASCII.test(cell)) return { shown: cell, width: cell.length };
  const shown = printable(cell);
  return { shown, width: stringWidth(shown) };
}

function wrapRow(columns: readonly ColumnRules[], row: readonly Cell[]): Cell[][] {
  const cells = row.map((cell, i): Cell[] => {
    const wrapAt = columns[i]?.wrapAt;
    return typeof cell === 'string' && wrapAt !== undefined ? wrap(cell, wrapAt) : [cell];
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
