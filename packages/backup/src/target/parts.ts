import type { Bytes } from './target.ts';

/**
 * Cuts bytes into parts of `size`, and a last one that is shorter and may be empty. `added` sees
 * the bytes of the next part as they arrive.
 */
export async function* inParts(
  bytes: Bytes,
  size: number,
  added?: (bytes: Uint8Array) => void,
): AsyncGenerator<Buffer> {
  const slices: Uint8Array[] = [];
  let room = size;
  for await (const chunk of bytes) {
    for (let at = 0; at < chunk.length;) {
      const slice = chunk.subarray(at, at + room);
      added?.(slice);
      slices.push(slice);
      at += slice.length;
      room -= slice.length;
      if (room > 0) break;
      room = size;
      yield Buffer.concat(slices.splice(0));
    }
  }
  yield Buffer.concat(slices);
}
