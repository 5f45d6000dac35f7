import { isUtf8 } from 'node:buffer';
import type { ByteString } from '@lockstep/model';

const escaped = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;
const NEEDS_ESCAPES = /[\\\x80-\xff]/;
/** A multi-byte UTF-8 sequence, or any other non-ASCII byte. */
const SEQUENCE =
  /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[\x80-\xff]/g;

/** UTF-8 text, with `\xNN` for invalid bytes and for a backslash before an `x`. */
export function keyText(key: ByteString): string {
  if (!NEEDS_ESCAPES.test(key)) return key;
  return key.replace(/\\(?=x)/g, escaped).replace(SEQUENCE, (sequence) => {
    const bytes = Buffer.from(sequence, 'latin1');
    return isUtf8(bytes) ? bytes.toString() : [...sequence].map(escaped).join('');
  });
}

/** The reverse of `keyText`. */
export function keyBytes(text: string): ByteString {
  return Buffer.from(text)
    .toString('latin1')
    .replace(/\\x([0-9a-fA-F]{2})/g, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
}
