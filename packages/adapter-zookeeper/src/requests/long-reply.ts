import type { Sliced } from '@lockstep/model';
import { countWork, WORK } from '@lockstep/model';
import { FrameWriter } from '../wire/jute.ts';
import type { Names, ReadResult } from './reads.ts';

/** A longer list of names is encoded in slices. */
export const NAMES_PER_STEP = 512;

/** A piece of a reply: what `writeHead` appends, then the body of a read. */
export interface ReplyPart extends Pick<ReadResult, 'names' | 'writeBody'> {
  readonly writeHead: (frames: FrameWriter) => void;
}

/**
 * Writes one frame in slices. Its length is computed first, so the caller may send each slice at
 * once and never holds the whole reply. Returns false, with nothing written, above `bytesMax`.
 */
export function* writeLongReply(
  frames: FrameWriter,
  parts: readonly ReplyPart[],
  bytesMax: number,
): Sliced<boolean> {
  const scratch = new FrameWriter();
  let bytes = 0;
  for (const { writeHead, names, writeBody } of parts) {
    writeHead(scratch);
    writeBody?.(scratch);
    bytes += scratch.length;
    scratch.take();
    if (names !== undefined) bytes += yield* bytesOf(names);
    if (bytes > bytesMax) return false;
    yield;
  }
  frames.int(bytes);
  for (const { writeHead, names, writeBody } of parts) {
    writeHead(frames);
    if (names !== undefined) yield* writeNames(frames, names);
    writeBody?.(frames);
    yield;
  }
  return true;
}

function* bytesOf({ keys, nameAt }: Names): Sliced<number> {
  let bytes = 4;
  for (let at = 0; at < keys.length;) {
    const end = Math.min(keys.length, at + NAMES_PER_STEP);
    for (; at < end; at++) bytes += 4 + keys[at]!.length - nameAt;
    yield;
  }
  return bytes;
}

/** A step ends early after this many bytes of long names. */
const BYTES_PER_STEP = 64 * 1024;

function* writeNames(frames: FrameWriter, { keys, nameAt }: Names): Sliced<void> {
  frames.int(keys.length);
  for (let at = 0; at < keys.length;) {
    const end = Math.min(keys.length, at + NAMES_PER_STEP);
    countWork((end - at) * WORK.visit);
    const full = frames.length + BYTES_PER_STEP;
    for (; at < end && frames.length < full; at++) frames.string(keys[at]!, nameAt);
    yield;
  }
}
