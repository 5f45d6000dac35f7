import type { SettingDifference, SettingValue } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { shownName } from '@lockstep/model/names';
import { structuredPatch } from 'diff';
import { textOf } from '../keys.ts';

/** Values that differ in more lines are printed whole. */
const EDITS_MAX = 1000;

function linesOf(side: SettingValue | undefined): string[] {
  if (side === undefined) return [];
  const { value, form, leased, acl } = side;
  const notes = [form, acl && `ACL ${acl}`, leased && 'has a lease, or is a lock'];
  const lines = value ? textOf(value).split('\n') : leased ? [] : ['(value not kept)'];
  return [...notes.flatMap((note) => (note ? `(${note})` : [])), ...lines];
}

export function printDifference({ key, before, after }: SettingDifference): void {
  const [removed, added] = [linesOf(before), linesOf(after)];
  const text = (lines: string[]): string => lines.map((line) => `${line}\n`).join('');
  const options = { context: 2, maxEditLength: EDITS_MAX };
  const patch = structuredPatch('', '', text(removed), text(added), '', '', options);
  const lines = patch?.hunks.flatMap(({ oldStart, lines }) =>
    oldStart > 1 ? [`@line ${oldStart}`, ...lines] : lines,
  ) ?? [...removed.map((line) => `-${line}`), ...added.map((line) => `+${line}`)];
  const same = after?.value ? ' (same value)' : ' (value not kept)';
  const note = !before ? ' (created)' : !after ? ' (deleted)' : lines.length === 0 ? same : '';
  const indented = lines.map((line) => `    ${line[0]} ${line.slice(1).replace(/ $/, '\\x20')}`);
  console.log([`  ${shownName(key)}${note}`, ...indented].map(printable).join('\n'));
}
