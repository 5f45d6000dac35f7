// Lists a timeline's folder in the target, and writes its notes.
import { setImmediate } from 'node:timers/promises';
import { type Index, utf8Bytes } from '@lockstep/model';
import { parsePieceName, piecePrefix } from '../format/index.ts';
import { type Note, noteName, notesIn, notesPrefix } from '../format/notes.ts';
import type { Piece } from '../restore/timeline.ts';
import type { Run } from './job.ts';

const SLICE_LENGTH = 2000;

/** A week has 150,000 log pieces, so clients are served between the slices. */
export async function forEachSlice<T>(
  items: readonly T[],
  use: (slice: T[]) => void,
): Promise<void> {
  for (let at = 0; at < items.length; at += SLICE_LENGTH) {
    if (at > 0) await setImmediate();
    use(items.slice(at, at + SLICE_LENGTH));
  }
}

/** The pieces that end at `from` or later, ascending by their last index. */
export async function listPieces(
  run: Run,
  timeline: string,
  kind: Piece['kind'],
  from: Index = 0,
): Promise<Piece[]> {
  const files = await run.listAfter(piecePrefix(timeline, kind), piecePrefix(timeline, kind, from));
  const pieces: Piece[] = [];
  await forEachSlice(files, (slice) => {
    for (const { name, size } of slice) {
      const piece = parsePieceName(name);
      if (piece !== undefined) pieces.push(Object.assign(piece, { size }));
    }
  });
  return pieces;
}

export const listNotes = async (run: Run, timeline: string): Promise<Note[]> =>
  notesIn(timeline, await run.list(notesPrefix(timeline)));

/** Returns false if the note exists. */
export const putNote = (run: Run, timeline: string, note: Note, text = ''): Promise<boolean> =>
  run.put(noteName(timeline, note), [utf8Bytes(`${text}\n`)]);

/** See `Progress.floor`. */
export const floorOf = (notes: readonly Note[]): Index =>
  notes.findLast(({ kind }) => kind === 'gap' || kind === 'damaged')?.number ?? 0;

/** An attempt at the first snapshot may be stored without a reply. No log follows that one. */
export async function disownEarlierAttempts(
  run: Run,
  timeline: string,
  last: number,
): Promise<void> {
  const notes = await listNotes(run, timeline);
  if (!notes.some(({ kind, number }) => kind === 'tracked' && number < last)) return;
  await putNote(run, timeline, { kind: 'gap', first: 0, number: last });
}
