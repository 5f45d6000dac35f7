import type { ByteString } from '@lockstep/model';
import type { Denial } from '../state/command.ts';
import { excerpt } from './command-log.ts';

/** The `context` field of ACL LOG. */
export type DeniedContext = 'toplevel' | 'multi' | 'lua';

export interface Denied extends Denial {
  readonly context: DeniedContext;
  readonly user: ByteString;
  readonly client: ByteString;
}

interface DeniedRow extends Denied {
  count: number;
  atMs: number;
}

/** Redis's default for acllog-max-len. */
const ROWS_MAX = 128;
/** Equal denials within this time share a row. */
const GROUPED_MS = 60_000;

/** ACL LOG: denied commands and failed authentications on this member, newest first. */
export class DeniedLog {
  #rows: DeniedRow[] = [];

  get rows(): readonly DeniedRow[] {
    return this.#rows;
  }

  add(refused: Denied, nowMs: number): void {
    const denied = {
      ...refused,
      object: excerpt(refused.object),
      user: excerpt(refused.user),
    };
    const same = this.#rows.find(
      ({ reason, object, context, user, atMs }) =>
        reason === denied.reason &&
        object === denied.object &&
        context === denied.context &&
        user === denied.user &&
        nowMs - atMs <= GROUPED_MS,
    );
    const row = { ...denied, count: (same?.count ?? 0) + 1, atMs: nowMs };
    this.#rows = [row, ...this.#rows.filter((one) => one !== same)].slice(0, ROWS_MAX);
  }

  clear(): void {
    this.#rows = [];
  }
}
