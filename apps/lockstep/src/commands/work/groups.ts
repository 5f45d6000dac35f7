// `lockstep groups`.
import type { GroupView } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { rangesText, shownName } from '@lockstep/model/names';
import { printJson } from '../../client/output.ts';
import { type Cell, cut, printTable, red, yellow } from '../../client/table.ts';
import { askForWork, type WorkFlags } from './list.ts';

const RANGES_LENGTH_MAX = 200;

function rowsOf({ name, partitions, instances, otherHolders, unheld }: GroupView): Cell[][] {
  const row = (who: Cell, value: string, state: Cell, held: readonly number[]): Cell[] => {
    const count = `${held.length} of ${partitions}`;
    return [shownName(name), who, value || '-', state, count, rangesText(held) || '-'];
  };
  return [
    ...instances.map(({ owner, name: own, value, state, held }) => {
      const isCalm = state === 'serving' || state === 'stand-by';
      return row(own ? `${own} (${owner})` : owner, value, isCalm ? state : yellow(state), held);
    }),
    ...otherHolders.map(({ owner, held }) => row(owner, '', yellow('no instance'), held)),
    ...(unheld.length === 0 ? [] : [row(red('no holder'), '', '-', unheld)]),
  ];
}

function notesOf({ name, instances, moves, failing, reserved }: GroupView): string[] {
  function list(partitions: readonly number[]): string {
    const text = rangesText(partitions);
    const shown = text.length > RANGES_LENGTH_MAX ? `${text.slice(0, RANGES_LENGTH_MAX)}…` : text;
    return `${partitions.length === 1 ? 'partition' : 'partitions'} ${shown}`;
  }
  const failures = instances.filter((one) => one.error !== undefined || one.failing.length > 0);
  return [
    ...moves.map(({ from, to, partitions }) => {
      const next = to === undefined ? '' : ` for ${to}`;
      return `${from} has yet to release ${list(partitions)}${next}`;
    }),
    ...reserved.map(
      (seat) =>
        `${shownName(seat.name)} has left, and its restart is awaited for ${list(seat.partitions)}`,
    ),
    ...failures.map(({ owner, failing: own, error }) => {
      const what = own.length > 0 ? `fails on ${list(own)}` : 'has failed';
      return `${owner} ${what}${error ? `: ${error}` : ''}`;
    }),
    ...(failing.length > 0 ? [`the work on ${list(failing)} fails wherever it is tried`] : []),
  ].map((note) => `${shownName(name)}: ${note}`);
}

export function printGroupTable(groups: readonly GroupView[]): void {
  const titles = [cut('group'), cut('instance'), cut('value'), 'state', 'holds', cut('partitions')];
  printTable(titles, groups.flatMap(rowsOf));
  for (const note of groups.flatMap(notesOf)) console.log(printable(note));
}

export async function printGroups(prefix: string | undefined, flags: WorkFlags): Promise<void> {
  const { groups } = await askForWork(flags.admin, { prefix, only: 'groups' });
  if (flags.json) printJson({ groups });
  else if (groups.length === 0) console.log('there are no groups');
  else printGroupTable(groups);
}
