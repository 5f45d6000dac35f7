/**
 * Keeps clients away from a member until it has caught up, so that they use the other members.
 * The gate opens once, and then stays open.
 */
export class StartGate {
  #waiting: Set<() => void> | undefined = new Set();

  get isOpen(): boolean {
    return this.#waiting === undefined;
  }

  /** Calls `opened` at once if the gate is open. Returns a function that cancels the wait. */
  whenOpen(opened: () => void): () => void {
    const waiting = this.#waiting;
    if (waiting === undefined) opened();
    else waiting.add(opened);
    return () => void waiting?.delete(opened);
  }

  open(): void {
    const waiting = this.#waiting;
    this.#waiting = undefined;
    for (const opened of waiting ?? []) opened();
    waiting?.clear();
  }
}
