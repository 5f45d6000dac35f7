// The table in the guide. A line stands for each of its locks in each of its versions.
import { PROTOCOLS } from './contender.ts';
import type { Row } from './rows.ts';

const HEADER = [
  '| Library | Versions | Lock | Outcome | Flag of `bridge add` |',
  '| --- | --- | --- | --- | --- |',
];
const TABLE = /^\| Library \| Versions \|.*\n(?:\|.*\n)*/m;

/** By `titleOf`. */
export type Outcomes = ReadonlyMap<string, string>;

export const titleOf = (row: Pick<Row, 'library' | 'version' | 'lock'>): string =>
  `${row.library} ${row.version}: ${row.lock}`.replaceAll('`', '');

export function outcomesIn(guide: string): Outcomes {
  const lines = TABLE.exec(guide)![0].trimEnd().split('\n').slice(HEADER.length);
  return new Map(
    lines.flatMap((line) => {
      const [library = '', versions = '', locks = '', outcome = ''] = line.slice(2).split(' | ');
      const titles = versions
        .split(', ')
        .flatMap((version) => locks.split(', ').map((lock) => titleOf({ library, version, lock })));
      return titles.map((title) => [title, outcome] as const);
    }),
  );
}

type Line = readonly [
  library: string,
  versions: string,
  locks: string,
  outcome: string,
  flag: string,
];

/** Joins the lines that differ only in this column. */
function merged(lines: readonly Line[], column: number): Line[] {
  const groups = new Map<string, string[]>();
  for (const line of lines) {
    const rest = line.filter((_, at) => at !== column).join('|');
    const group = groups.get(rest);
    if (group === undefined) groups.set(rest, [...line]);
    else group[column] += `, ${line[column]}`;
  }
  return [...groups.values()] as unknown as Line[];
}

function lineOf(row: Row, outcome: string): Line {
  const word = row.place?.includes("'") ? `"${row.place}"` : row.place;
  const place = word && `\`--${row.protocol.toLowerCase()} ${word}\``;
  const flag = row.needsOwnParent ? 'A `--zookeeper` parent without kazoo' : (place ?? '');
  return [row.library, row.version, `\`${row.lock}\``, outcome, flag];
}

/** The guide with the table of these outcomes. */
export function withTable(guide: string, rows: readonly Row[], outcomes: Outcomes): string {
  const lines = PROTOCOLS.flatMap((protocol) => {
    const own = rows.filter((row) => row.protocol === protocol);
    const single = own.map((row) => lineOf(row, outcomes.get(titleOf(row)) ?? 'Not measured'));
    const body = merged(merged(single, 1), 2).map((line) => `| ${line.join(' | ')} |`);
    return [`| **${protocol}** | | | | |`, ...body.map((line) => line.replace('|  |', '| |'))];
  });
  return guide.replace(TABLE, () => `${[...HEADER, ...lines].join('\n')}\n`);
}
