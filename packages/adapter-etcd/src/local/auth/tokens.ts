import type { ByteString, Principal } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { Done } from '../../wire/call.ts';
import type { EtcdErrorName } from '../../wire/errors.ts';

/** A user whose password has just been verified. */
export interface Holder {
  readonly name: ByteString;
  readonly principal: Principal;
}

/** Issues and checks authentication tokens. */
export interface Tokens {
  /** `log` takes the command, if the token needs one. Default: the replica. */
  issue(holder: Holder, done: Done<string>, log?: Pick<Replica, 'submit'>): void;
  /**
   * Prepares `holderOf` for this token. Returns false if it is ready now. Otherwise `settled` runs
   * later, even if the token is still unknown.
   */
  settle(token: string, settled: () => void): boolean;
  holderOf(token: string): Principal | EtcdErrorName;
  /** For a token that `holderOf` refuses as outdated: the user that now has its name. */
  outdatedHolderOf?(token: string): Principal | undefined;
}
