import type { ByteString, Principal } from '@lockstep/model';
import type { Done } from '../../wire/call.ts';
import type { EtcdErrorName } from '../../wire/errors.ts';

/** A user who has just shown his password. */
export interface Holder {
  readonly name: ByteString;
  readonly principal: Principal;
}

/** What a login is answered with, and what it is worth afterwards. */
export interface Tokens {
  issue(holder: Holder, done: Done<string>): void;
  /**
   * Makes `holderOf` able to judge the token. False when it is so already; else `settled` runs
   * later, perhaps with the token still unknown.
   */
  settle(token: string, settled: () => void): boolean;
  holderOf(token: string): Principal | EtcdErrorName;
}
