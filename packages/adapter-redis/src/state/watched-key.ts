import type { ByteString, Revision, Token } from '@lockstep/model';

/**
 * `revision` is the key's last change, or 0 if it was absent. With `token`, EXEC ignores the
 * revision and requires the lock to be held under that token.
 */
export interface WatchedKey {
  readonly db: number;
  readonly key: ByteString;
  readonly revision: Revision;
  readonly token?: Token;
}
