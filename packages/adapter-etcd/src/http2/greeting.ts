import { FrameType, HEAD_BYTES, PREFACE } from './protocol.ts';

/** Far more than a client's settings, window update and pings. */
const GREETING_BYTES_MAX = 4096;

/** Whether a connection's first bytes begin no request. */
export function isOnlyGreeting(bytes: Buffer): boolean {
  if (bytes.length > GREETING_BYTES_MAX) return false;
  let at = PREFACE.length;
  for (; at + HEAD_BYTES <= bytes.length; at += HEAD_BYTES + bytes.readUIntBE(at, 3)) {
    if (bytes[at + 3] === FrameType.headers) return false;
  }
  return true;
}
