// A change as records of the journal, below feature level 8. See docs/internals/formats.md.

import { type Journal, type JournalRecord, Kind, TEXT_LENGTH_MAX } from '@lockstep/journal';
import type { ByteString } from '@lockstep/model';

/** The `details` of a change. `client` is in the same place as in a grant. */
export const CHANGE = { length: 0, reason: 1, client: 2, sides: 3 } as const;
/** The key of a flush or of too large a transaction. In place of sides, it has the keys' prefix. */
export const ALL_KEYS = '';

/** Searches read backwards, so the end of `sides` is written first. */
export function appendChange(
  journal: Journal,
  head: JournalRecord,
  sides: ByteString,
  reason: string,
  client: ByteString,
): void {
  const text = (at: number): string =>
    sides.slice(at * TEXT_LENGTH_MAX, (at + 1) * TEXT_LENGTH_MAX);
  const parts = Math.ceil((sides.length / TEXT_LENGTH_MAX - 1) / 4);
  for (let part = parts - 1; part >= 0; part--) {
    const details = [1, 2, 3, 4].map((at) => text(4 * part + at));
    journal.append({
      ...head,
      kind: Kind.ChangePart,
      token: (4 * part + 1) * TEXT_LENGTH_MAX,
      details,
    });
  }
  journal.append({ ...head, details: [String(sides.length), reason, client, text(0)] });
}
