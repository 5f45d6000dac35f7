/** Above this, copying a frame costs more than a second write. */
export const SMALL_FRAME_BYTES_MAX = 2048;

const FINAL_BINARY = 0x82;
const MASKED = 0x80;
const LENGTH_FOLLOWS = 126;
const MASK_BYTES = 4;

/**
 * A whole binary WebSocket frame (RFC 6455 §5.2) in one buffer. ws writes header and payload apart,
 * between `cork` and `uncork`, which costs more than the copy. A client's mask is zero.
 */
export function smallFrame(payload: Uint8Array, masked: boolean): Buffer {
  const { length } = payload;
  const isShort = length < LENGTH_FOLLOWS;
  const maskAt = isShort ? 2 : 4;
  const payloadAt = masked ? maskAt + MASK_BYTES : maskAt;
  const frame = Buffer.allocUnsafe(payloadAt + length);
  frame[0] = FINAL_BINARY;
  frame[1] = (masked ? MASKED : 0) | (isShort ? length : LENGTH_FOLLOWS);
  if (!isShort) frame.writeUInt16BE(length, 2);
  if (masked) frame.writeUInt32BE(0, maskAt);
  frame.set(payload, payloadAt);
  return frame;
}
