import type { CheckpointSnapshot, FileError } from '@lockstep/model';

export interface CheckpointRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Read in one go: a few milliseconds of work between turns of the member. */
const PAGE_BYTES = 32 * 1024;

/** Pages of a view from `key` on. Throws when the image cannot be read. */
export async function* checkpointRows(
  view: CheckpointSnapshot,
  key: Uint8Array,
): AsyncGenerator<readonly CheckpointRow[], void> {
  view.seek(key);
  for (;;) {
    const page = await new Promise<readonly CheckpointRow[]>((resolve, reject) => {
      view.next(PAGE_BYTES, (error: FileError | undefined, records) => {
        if (error === undefined) resolve(records);
        else reject(new Error(error.message));
      });
    });
    if (page.length === 0) return;
    yield page;
  }
}

/** Number of the image table that a row belongs to. */
export const tableOf = ({ key }: CheckpointRow): number => key[0]! * 256 + key[1]!;
