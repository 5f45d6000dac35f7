// Lists a timeline's folder in the target, and writes its notes.
import { setImmediate } from 'node:timers/promises';
import { type Index, utf8Bytes } from '@lockstep/model';
import { parsePieceName, piecePrefix } from '../format/index.ts';
import { type Note, noteName, notesIn, notesPrefix } from '../format/notes.ts';
import type { Piece } from '../restore/timeline.ts';
import type { Run } from './job.ts';

/** A week has 150,000 log pieces. Clients are served while their names are parsed. */
const NAMES_AT_ONCE = 2000;

/** The pieces that end at `from` or later, ascending by their last index. */
export async function listPieces(
  run: Run,
  timeline: string,
  kind: Piece['kind'],
  from: Index = 0,
): Promise<Piece[]> {
  const files = await run.listAfter(piecePrefix(timeline, kind), piecePrefix(timeline, kind, from));
  const pieces: Piece[] = [];
  for (const [at, { name, size }] of files.entries()) {
    const piece = parsePieceName(name);
    if (piece !== undefined) pieces.push(Object.assign(piece, { size }));
    if (at % NAMES_AT_ONCE === NAMES_AT_ONCE - 1) await setImmediate();
  }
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
