/** A stream with frames to send. */
export interface Sender {
  /** Data is waiting for a flow-control window. */
  readonly isWaiting: boolean;
  /** The stream's send window, relative to the initial window. */
  readonly window: number;
  /** Its neighbours while it is in a `Senders` queue. */
  previousSender: Sender | undefined;
  nextSender: Sender | undefined;
  /** Writes frames into `out` at `at`. Returns the end offset. */
  fill(out: Buffer, at: number, initialWindow: number, most: number): number;
}

/** A queue without duplicates. Every reply passes it, and a Set would reallocate for each one. */
export class Senders {
  first: Sender | undefined;
  #last: Sender | undefined;

  #has(sender: Sender): boolean {
    return sender === this.first || sender.previousSender !== undefined;
  }

  add(sender: Sender): void {
    if (this.#has(sender)) return;
    sender.previousSender = this.#last;
    if (this.#last === undefined) this.first = sender;
    else this.#last.nextSender = sender;
    this.#last = sender;
  }

  delete(sender: Sender): void {
    if (!this.#has(sender)) return;
    const { previousSender, nextSender } = sender;
    if (previousSender === undefined) this.first = nextSender;
    else previousSender.nextSender = nextSender;
    if (nextSender === undefined) this.#last = previousSender;
    else nextSender.previousSender = previousSender;
    sender.previousSender = undefined;
    sender.nextSender = undefined;
  }
}
