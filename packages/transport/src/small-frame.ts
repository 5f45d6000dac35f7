import { BinaryWriter } from '@lockstep/model';

/** Above this, copying a frame costs more than a second write. */
export const SMALL_FRAME_BYTES_MAX = 16 * 1024;

const FINAL_BINARY = 0x82;
const MASKED = 0x80;
const LENGTH_FOLLOWS = 126;

const frames = new BinaryWriter(4 * SMALL_FRAME_BYTES_MAX);

/**
 * A whole binary WebSocket frame (RFC 6455 §5.2) in one buffer. ws writes header and payload apart,
 * between `cork` and `uncork`, which costs more than the copy. A client's mask is zero.
 */
export function smallFrame(payload: Uint8Array, masked: boolean): Uint8Array {
  const { length } = payload;
  const isShort = length < LENGTH_FOLLOWS;
  frames.u8(FINAL_BINARY).u8((masked ? MASKED : 0) | (isShort ? length : LENGTH_FOLLOWS));
  if (!isShort) frames.u8(length >> 8).u8(length & 0xff);
  if (masked) frames.u32(0);
  return frames.raw(payload).cut();
}
