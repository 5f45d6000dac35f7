// A refused command is undone and leaves no record, so each member notes the cause for `doctor`.
import type { ByteString, ClusterTimeMs } from '@lockstep/model';
import type { PlaceKind, RefusedClaims, UnservedClaim } from '../contract.ts';

const REFUSALS_MAX = 100;
export const NAME_BYTES_MAX = 200;

/** The causes that are common to all protocols. */
export const Cause = {
  Mirror: "A client tried to write or delete a mirror, which shows another client's claim.",
  OutOfTurn: 'A client tried to take the lock out of turn, or to replace its holder.',
  Closed: 'A client tried to take the lock during the delay after its holder was lost.',
  Shared: 'A client asked for a share of the lock, as LOCK ACQUIRE SHARED does.',
  NotLast: 'A client made a contender that others would sort before older ones.',
  NoMirror:
    'A client made two contenders at once, or one whose mirror cannot be made, ' +
    'as below an ephemeral node.',
  HasChildren: "A forced release could not delete the holder's node, which has children.",
} as const;

export function unservedClaim(
  lock: ByteString,
  kind: PlaceKind,
  key: ByteString,
  cause: string,
): UnservedClaim {
  return { lock, place: kind.name, key: kind.clientKey?.(key) ?? key + (kind.suffix ?? ''), cause };
}

/** The transaction breaks a rule of a bridged lock; the machine undoes it. */
export class BridgeRefusal extends Error {
  override name = 'BridgeRefusal';
  readonly claim: UnservedClaim | undefined;

  constructor(claim?: UnservedClaim) {
    super('the transaction breaks a rule of a bridged lock');
    this.claim = claim;
  }
}

/** The latest refusals. Apply never reads them. */
export class RefusalLog {
  readonly #refusals = new Map<string, RefusedClaims>();

  add({ place, cause, ...names }: UnservedClaim, lastAt: ClusterTimeMs): void {
    const lock = names.lock.slice(0, NAME_BYTES_MAX);
    const key = names.key.slice(0, NAME_BYTES_MAX);
    const id = JSON.stringify([lock, place, cause]);
    const count = (this.#refusals.get(id)?.count ?? 0) + 1;
    this.#refusals.delete(id);
    this.#refusals.set(id, { lock, place, key, cause, count, lastAt });
    const [oldest] = this.#refusals.keys();
    if (this.#refusals.size > REFUSALS_MAX) this.#refusals.delete(oldest!);
  }

  /** A bridge that is added again must not inherit the refusals of the former one. */
  keepOnly(isBridged: (lock: ByteString) => boolean): void {
    for (const [id, { lock }] of this.#refusals) if (!isBridged(lock)) this.#refusals.delete(id);
  }

  list(): RefusedClaims[] {
    return [...this.#refusals.values()];
  }
}
