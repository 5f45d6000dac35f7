// Makes pieces from a member's log and checkpoint. Both are streamed, a page at a time.
import { type CheckpointSnapshot, entryStamps, type Index, SINCE } from '@lockstep/model';
import { backupBytes, type Replica } from '@lockstep/replica';
import { readMetaRow } from '@lockstep/state-machine';
import { digestOf, encodeLogPage, type Summary } from '../format/index.ts';
import type { Cut, LogTail } from './log-tail.ts';

export interface Piece {
  readonly summary: Omit<Summary, 'timeline' | 'recipients'>;
  readonly content: AsyncIterable<Uint8Array>;
}

const META_KEY = Uint8Array.of(0, 0);

export async function logPiece(tail: LogTail, first: Index): Promise<Piece> {
  const cut = tail.nextCut();
  const deletions = tail.deletions.within(first, cut.last);
  let [wallMin, wallMax] = [cut.wall, cut.wall];
  for await (const page of tail.pages(first, cut.last)) {
    for (const { data } of page) {
      const { wall } = entryStamps(data);
      wallMin = Math.min(wallMin, wall);
      wallMax = Math.max(wallMax, wall);
    }
  }
  async function* content(): AsyncGenerator<Uint8Array> {
    for await (const page of tail.pages(first, cut.last)) yield encodeLogPage(page);
  }
  const summary = { kind: 'log', first, ...cut, wallMin, wallMax, deletions } as const;
  return { summary, content: content() };
}

/** The piece can be read until `use` ends. */
export async function withSnapshotPiece<T>(
  replica: Replica,
  use: (piece: Piece) => Promise<T>,
): Promise<T> {
  const view = await new Promise<CheckpointSnapshot>((resolve, reject) =>
    replica.viewCheckpoint((error, opened) =>
      error === undefined ? resolve(opened) : reject(error),
    ),
  );
  try {
    const cut = await cutOf(view);
    const range = { first: 0, wallMin: cut.wall, wallMax: cut.wall };
    const summary = { kind: 'snapshot', ...range, ...cut, deletions: [] } as const;
    return await use({ summary, content: backupBytes(view) });
  } finally {
    view.close();
  }
}

async function cutOf(view: CheckpointSnapshot): Promise<Cut & Pick<Summary, 'featureLevel'>> {
  view.seek(META_KEY);
  const meta = await new Promise<Uint8Array | undefined>((resolve, reject) =>
    view.next(1, (error, rows) =>
      error === undefined ? resolve(rows[0]?.value) : reject(new Error(error.message)),
    ),
  );
  if (meta === undefined) throw new Error('the checkpoint is empty');
  view.seek(new Uint8Array());
  const { hash, featureLevel, ...cut } = readMetaRow(meta);
  const level = featureLevel >= SINCE.snapshotLevels && { featureLevel };
  return { ...cut, ...level, digest: digestOf(hash) };
}
