import type { ByteString, Index, LeaseHandle } from '@lockstep/model';

/** One transaction of an entry, as an operator may see it: with names, and without values. */
export interface ApplyStep {
  readonly index: Index;
  /** Tells it from the entry's other steps. */
  readonly position: string;
  readonly kind: 'request' | 'expiry';
  /** The command, or what expires. */
  readonly name: string;
  readonly tenant: string | undefined;
  readonly keys: readonly ByteString[];
  readonly session: LeaseHandle | undefined;
}
