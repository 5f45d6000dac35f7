import { parseToken, type TokenHolder, type TokenLike } from './token.ts';

/** Keeps the highest token seen for each resource. */
export interface FenceStore {
  /**
   * Raises the mark of `resource` to `token`, then runs `work`; rejects with a `StaleTokenError`
   * when the mark is higher. Until `work` has ended no other token passes: mark and write are one
   * step. A mark stays raised when `work` fails.
   */
  guard<Result>(resource: string, token: number, work: () => Promise<Result>): Promise<Result>;
  /** Reads the mark of `resource` without changing it; 0 when there is none. */
  highest?(resource: string): Promise<number>;
  /** False when `guard` commits nothing after `work`: an HTTP response then need not wait. */
  readonly transactional?: boolean;
}

/** Something that a lock protects, and that now protects itself from late holders. */
export class FencedResource {
  readonly name: string;
  readonly #store: FenceStore;

  constructor(name: string, store: FenceStore) {
    this.name = name;
    this.#store = store;
  }

  /** Runs `work` unless a higher token has been here. What a write builds on is read inside. */
  async guard<Result>(
    token: TokenLike | TokenHolder,
    work: () => Result | Promise<Result>,
  ): Promise<Result> {
    return this.#store.guard(this.name, parseToken(token), async () => work());
  }
}
