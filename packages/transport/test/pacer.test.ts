import { expect, it } from 'vitest';
import { Pacer } from '../src/pacer.ts';

/** Sends the frames over a link with an unlimited queue, on virtual time. */
function transfer(frames: readonly number[], kbits: number, roundTripMs: number) {
  const seen = { nowMs: 0, longestMs: 0, frames: [] as number[], piecesMax: 0 };
  const pongs: number[] = [];
  let [busyMs, frameBytes, pieces] = [0, 0, 0];
  const pacer = new Pacer({
    nowMs: () => seen.nowMs,
    write: ({ length }, isFirst, isLast) => {
      busyMs = Math.max(busyMs, seen.nowMs) + (length * 8) / kbits;
      [frameBytes, pieces] = isFirst ? [length, 1] : [frameBytes + length, pieces + 1];
      seen.piecesMax = Math.max(seen.piecesMax, pieces);
      if (isLast) seen.frames.push(frameBytes);
    },
    ping: () => pongs.push(Math.max(busyMs, seen.nowMs) + roundTripMs),
  });
  for (const bytes of frames) pacer.send(new Uint8Array(bytes));
  for (const atMs of pongs) {
    seen.nowMs = atMs;
    seen.longestMs = Math.max(seen.longestMs, pacer.answered()!);
  }
  return seen;
}

it.each([256, 1500, 100_000, 1_000_000].flatMap((kbits) => [1, 300].map((ms) => [kbits, ms])))(
  'fills a link of %i kbit/s and %i ms, and keeps its queue below an election timeout',
  (kbits, roundTripMs) => {
    const frames = [10, 60_000_000, 0, 3000];
    const seen = transfer(frames, kbits!, roundTripMs!);
    expect(seen.frames).toEqual(frames);
    expect(seen.nowMs).toBeLessThan((1.1 * 60_000_000 * 8) / kbits! + 8000);
    expect(seen.longestMs).toBeLessThan(1000);
    expect(seen.piecesMax).toBeLessThan(16_384);
  },
);
