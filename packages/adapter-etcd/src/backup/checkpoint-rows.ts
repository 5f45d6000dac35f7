import type { CheckpointSnapshot, FileError } from '@lockstep/model';

export interface CheckpointRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** One page takes a few milliseconds to process, so other work is not delayed. */
const PAGE_BYTES = 32 * 1024;

/** Yields pages of rows from `key` on. Throws if the checkpoint cannot be read. */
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

export const tableOf = ({ key }: CheckpointRow): number => key[0]! * 256 + key[1]!;
