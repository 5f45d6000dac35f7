// The changes that stay when segments are merged, and a note of those that go.
import type { Sliced } from '@lockstep/model';
import { Cursor, isChange } from './record.ts';
import type { RemovedChanges } from './segment.ts';
import { thin } from './thin.ts';

const PREFIXES_MAX = 32;
const PREFIX_LENGTH_MAX = 64;

/** `earlier` is what former merges of these records have removed. */
export function* thinChanges(
  records: Buffer,
  room: number,
  earlier: readonly RemovedChanges[],
): Sliced<[Buffer, RemovedChanges | undefined]> {
  const [kept, removed] = yield* thin(records, room, isChange);
  let note = earlier.reduce<RemovedChanges | undefined>(union, undefined);
  if (removed === undefined) return [kept, note];
  const [all, stayed] = [new Cursor(records), new Cursor(kept)];
  for (const offset of all.offsets(undefined, isChange)) {
    all.offset = offset;
    // A key's records stay or go together.
    if (stayed.offset < kept.length && stayed.hash === all.hash && stayed.tenant === all.tenant) {
      stayed.offset += stayed.size;
      continue;
    }
    const { key, position: revision, at } = all.read();
    const span = { from: { revision: revision - 1, at }, until: { revision, at } };
    note = union(note, { ...span, reason: 'crowded', prefixes: [key.slice(0, PREFIX_LENGTH_MAX)] });
    yield;
  }
  return [kept, note];
}

function union(a: RemovedChanges | undefined, b: RemovedChanges): RemovedChanges {
  if (a === undefined) return b;
  const added = b.prefixes.filter((one) => !a.prefixes.some((known) => one.startsWith(known)));
  let prefixes = [...a.prefixes, ...added];
  for (let length = PREFIX_LENGTH_MAX; prefixes.length > PREFIXES_MAX; length--)
    prefixes = [...new Set(prefixes.map((one) => one.slice(0, length)))];
  return {
    from: a.from.revision < b.from.revision ? a.from : b.from,
    until: a.until.revision > b.until.revision ? a.until : b.until,
    reason: a.reason,
    prefixes,
  };
}
