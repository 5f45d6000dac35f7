import {
  FencedResource,
  MemoryFenceStore,
  StaleTokenError,
} from '../../../packages/fencing/src/index.ts';
import { monotonicNs } from '../../../tools/checker/src/index.ts';

/** One time that a client believed it held the lock. Times are in ns of the monotonic clock. */
export interface Turn {
  readonly client: string;
  readonly token: number;
  /** The end of its previous turn, so no later than its request for the lock. */
  readonly asked: number;
  readonly entered: number;
  /** The counter as it read it; undefined if the guard rejected the read. */
  read?: number | undefined;
  /** When it wrote. It releases the lock only afterwards. */
  left?: number;
  isAccepted?: boolean;
}

/** A counter behind a fencing guard. A holder reads, and then writes what it has read plus one. */
export class Resource {
  readonly turns: Turn[] = [];
  counter = 0;
  readonly #guard = new FencedResource('counter', new MemoryFenceStore());
  readonly #latest = new Map<string, Turn>();
  readonly #startedAt = monotonicNs();
  readonly #work: (turn: Turn) => Promise<void>;

  /** `work` runs between a holder's read and its write. */
  constructor(work: (turn: Turn) => Promise<void>) {
    this.#work = work;
  }

  async read(client: string, token: number): Promise<void> {
    const asked = this.#latest.get(client)?.left ?? this.#startedAt;
    const turn: Turn = { client, token, asked, entered: monotonicNs() };
    this.turns.push(turn);
    this.#latest.set(client, turn);
    turn.read = await this.#guarded(token, () => this.counter);
    await this.#work(turn);
  }

  async write(client: string): Promise<void> {
    const turn = this.#latest.get(client)!;
    const left = monotonicNs();
    const written = await this.#guarded(turn.token, () => (this.counter = turn.read! + 1));
    Object.assign(turn, { left, isAccepted: written !== undefined });
  }

  async #guarded(token: number, access: () => number): Promise<number | undefined> {
    try {
      return await this.#guard.guard(token, async () => access());
    } catch (error) {
      if (error instanceof StaleTokenError) return undefined;
      throw error;
    }
  }
}
