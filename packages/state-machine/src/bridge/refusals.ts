// A refused command is undone and leaves no record, so each member notes the cause for `doctor`.
import type { ClusterTimeMs } from '@lockstep/model';
import type { RefusedClaims, UnservedClaim } from '../contract.ts';

const REFUSALS_MAX = 100;
const NAME_BYTES_MAX = 200;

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

  list(): RefusedClaims[] {
    return [...this.#refusals.values()];
  }
}
