import { countRefusal } from './limit-refusals.ts';

/** Holds bytes for a client: an incomplete frame or request, or an unread reply. */
export interface BudgetHolder {
  /** The holder is evicted: it must free the bytes and fail its client. */
  giveUp(): void;
}

/**
 * Limits the bytes that all connections of a port hold together. Over the limit, it evicts the
 * holder that has made no progress for the longest time.
 */
export class MemoryBudget {
  /** In the order of their last progress. */
  readonly #held = new Map<BudgetHolder, number>();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  heldBy(holder: BudgetHolder): number {
    return this.#held.get(holder) ?? 0;
  }

  /** The holder has made progress, and holds `bytes` now. Zero removes it. */
  hold(holder: BudgetHolder, bytes: number): void {
    this.#bytes += bytes - this.heldBy(holder);
    this.#held.delete(holder);
    if (bytes > 0) this.#held.set(holder, bytes);
    this.#evict();
  }

  /** Adds bytes without progress. Bytes that are alone in the budget may exceed it. */
  add(holder: BudgetHolder, bytes: number): void {
    const held = this.heldBy(holder);
    this.#held.set(holder, held + bytes);
    this.#bytes += bytes;
    this.#evict(held === 0 ? holder : undefined);
  }

  #evict(spared?: BudgetHolder): void {
    while (this.#bytes > this.#bytesMax) {
      const [oldest, bytes] = this.#held.entries().next().value!;
      if (oldest === spared) return;
      this.#held.delete(oldest);
      this.#bytes -= bytes;
      countRefusal('buffer-memory');
      oldest.giveUp();
    }
  }
}
