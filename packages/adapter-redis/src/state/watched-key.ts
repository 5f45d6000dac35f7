import type { ByteString, Revision, Token } from '@lockstep/model';

/** One watched key: the revision of its last change, 0 when it was absent. With a token, that it is
 * a lock held under it, whatever its revision. */
export interface WatchedKey {
  readonly db: number;
  readonly key: ByteString;
  readonly revision: Revision;
  readonly token?: Token;
}
