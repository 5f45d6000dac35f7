// Notes are small files beside a timeline's pieces. A restore does not need them. Their names must
// not look like those of pieces, or a reader could take them for a newer state.
import type { Index } from '@lockstep/model';

/**
 * - `gap`: the entries `first` to `number` were never stored, or have expired.
 * - `tracked`: if such a gap ends at the snapshot at `number`, it has a note.
 * - `damaged`: damage was reported that only a snapshot at `number` or later gets around.
 * - `writer`: a cluster began or continued the timeline for the `number`th time.
 */
export interface Note {
  readonly kind: 'gap' | 'tracked' | 'damaged' | 'writer';
  readonly first?: Index;
  readonly number: number;
}

export const notesPrefix = (timeline: string): string => `${timeline}/notes/`;

export const noteName = (timeline: string, { kind, first, number }: Note): string =>
  `${notesPrefix(timeline)}${kind}-${first === undefined ? '' : `${first}-`}${number}`;

const NOTE = /^(?:gap-(\d{1,16})|(tracked|damaged|writer))-(\d{1,16})$/;

/** The timeline's notes among `files`, ascending by number. */
export function notesIn(timeline: string, files: readonly { readonly name: string }[]): Note[] {
  const prefix = notesPrefix(timeline);
  const notes = files.flatMap(({ name }): Note[] => {
    const match = name.startsWith(prefix) ? NOTE.exec(name.slice(prefix.length)) : null;
    if (match === null) return [];
    const number = Number(match[3]);
    if (match[1] !== undefined) return [{ kind: 'gap', first: Number(match[1]), number }];
    return [{ kind: match[2] as Note['kind'], number }];
  });
  return notes.sort((a, b) => a.number - b.number);
}
