import { createHash } from 'node:crypto';
import { type ByteString, fromByteString } from '@lockstep/model';

/** SHA-256 in lower-case hex, as in Redis. */
export function hashPassword(password: ByteString): ByteString {
  return createHash('sha256').update(fromByteString(password)).digest('hex');
}

/** Replaces the passwords in ACL SETUSER with their digests, so that none reaches the log. */
export function sealPasswords(argv: readonly ByteString[]): ByteString[] {
  return argv.map((word, i) => {
    if (i < 3) return word;
    if (word.startsWith('>')) return `#${hashPassword(word.slice(1))}`;
    return word.startsWith('<') ? `!${hashPassword(word.slice(1))}` : word;
  });
}
