import type { ByteString, Revision, Token } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { Applying } from './applying.ts';
import { ChangeRing, type EntryKind } from './change-ring.ts';

/** Other tenants may read a lock's history, so it has no tenant's name or address. */
export const BY_TENANT = 'its tenant';

const MIB = 1024 * 1024;

/** The newest changes of all protocols' locks, from which a stream resumes. */
export class LockLog {
  readonly recent = new ChangeRing(65_536, 8 * MIB);
  readonly #replica: Replica;
  readonly #applying: Applying;
  #interruptedAt = 0;
  /** How often locks changed without entries. */
  interruptions = 0;

  constructor(replica: Replica, applying: Applying) {
    this.#replica = replica;
    this.#applying = applying;
  }

  append(
    source: number,
    key: ByteString,
    kind: EntryKind,
    owner: ByteString,
    token: Token | undefined,
    ms: number | undefined,
  ): void {
    const { position, wall } = this.#applying;
    this.recent.append(source, key, kind, owner, token, ms, position, wall);
  }

  /** Records that locks changed without entries. No stream can resume across this. */
  interrupt(): void {
    this.interruptions++;
    this.#interruptedAt = this.#replica.state.revision + 0.5;
  }

  /** Whether `recent` has every change after a revision. */
  isCompleteAfter(revision: Revision): boolean {
    const oldest = Math.max(this.#interruptedAt, this.recent.droppedPosition);
    return revision >= oldest && revision <= this.#replica.state.revision;
  }
}
