import { createHash } from 'node:crypto';
import type { ByteString } from '@lockstep/model';

/** SHA-1 in lower-case hex, which names a script. */
export function sha1(text: ByteString): ByteString {
  return createHash('sha1').update(text, 'latin1').digest('hex');
}
