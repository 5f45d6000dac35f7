import { parseToken, type TokenHolder, type TokenLike } from './token.ts';

/** Keeps the highest token seen for each resource. */
export interface FenceStore {
  /**
   * Raises the high-water mark of `resource` to `token`, then runs `work`. Rejects with a
   * `StaleTokenError` if the mark is higher. No other token passes until `work` has ended, so the
   * check and the write are atomic. The mark stays raised if `work` fails.
   */
  guard<Result>(resource: string, token: number, work: () => Promise<Result>): Promise<Result>;
  /** Reads the mark of `resource` without changing it; 0 when there is none. */
  highest?(resource: string): Promise<number>;
  /** False when `guard` commits nothing after `work`: an HTTP response then need not wait. */
  readonly transactional?: boolean;
}

/** A resource that rejects writes from former holders of its lock. */
export class FencedResource {
  readonly name: string;
  readonly #store: FenceStore;

  constructor(name: string, store: FenceStore) {
    this.name = name;
    this.#store = store;
  }

  /** Runs `work` unless a higher token was seen. Do the reads for a write inside `work`. */
  async guard<Result>(
    token: TokenLike | TokenHolder,
    work: () => Result | Promise<Result>,
  ): Promise<Result> {
    return this.#store.guard(this.name, parseToken(token), async () => work());
  }
}
