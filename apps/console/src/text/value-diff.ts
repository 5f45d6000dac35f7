import type { Bytes } from '@lockstep/admin/api';
import { structuredPatch } from 'diff';
import { bytesOf, hexDump, indentJson } from './value.ts';

/** A diff runs on the page's thread, so it gives up after this long. */
const TIMEOUT_MS = 500;
const CONTEXT_LINES = 6;

export interface DiffLine {
  /** `note`: a remark between the lines, such as a count of unchanged ones. */
  readonly kind: 'same' | 'added' | 'removed' | 'note';
  readonly text: string;
  readonly oldNumber?: number;
  readonly newNumber?: number;
}

/** Both values in the most readable form that still tells them apart. */
function comparable(before: Bytes, after: Bytes): [string, string] {
  if (!('text' in before && 'text' in after)) {
    return [hexDump(bytesOf(before)), hexDump(bytesOf(after))];
  }
  const indent = (text: string): string | undefined => (text === '' ? '' : indentJson(text));
  const [first, second] = [indent(before.text), indent(after.text)];
  const isJson = first !== undefined && second !== undefined && first !== second;
  return isJson ? [first, second] : [before.text, after.text];
}

/** Returns no lines for equal values, and undefined if they differ too much to compare. */
export function diffValues(before: Bytes, after: Bytes): DiffLine[] | undefined {
  // Append a line feed to both, so that a trailing one in only one value shows as an empty line.
  const [first = '', second = ''] = comparable(before, after).map((text) => text && `${text}\n`);
  const options = { context: CONTEXT_LINES, timeout: TIMEOUT_MS };
  const patch = structuredPatch('', '', first, second, undefined, undefined, options);
  if (patch === undefined) return undefined;
  const lines: DiffLine[] = [];
  let oldNumber = 1;
  for (const hunk of patch.hunks) {
    const skipped = hunk.oldStart - oldNumber;
    if (skipped > 0) lines.push({ kind: 'note', text: `${skipped} unchanged` });
    oldNumber = hunk.oldStart;
    let newNumber = hunk.newStart;
    for (const line of hunk.lines) {
      const text = line.slice(1);
      if (line[0] === '+') lines.push({ kind: 'added', text, newNumber: newNumber++ });
      else if (line[0] === '-') lines.push({ kind: 'removed', text, oldNumber: oldNumber++ });
      else lines.push({ kind: 'same', text, oldNumber: oldNumber++, newNumber: newNumber++ });
    }
  }
  return lines;
}
