import { type ByteString, fromByteString, utf8Text } from './bytes.ts';
import { printable } from './printable.ts';

const SHOWN_BYTES_MAX = 200;

/** A client's key for a message: in quotes, escaped, and cut if it is long. */
export function quotedKey(key: ByteString): string {
  const shown = printable(JSON.stringify(utf8Text(fromByteString(key.slice(0, SHOWN_BYTES_MAX)))));
  return key.length > SHOWN_BYTES_MAX ? `${shown}...` : shown;
}
