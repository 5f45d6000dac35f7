import type { LockLostError, LossReason } from '../errors.ts';

export interface Cause {
  readonly reason: LossReason;
  error(): LockLostError;
}

/** One signal of a hold. The signal and its error are costly, so they are made on first use. */
export class Notice {
  cause: Cause | undefined;
  #controller: AbortController | undefined;

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    this.deliver();
    return this.#controller.signal;
  }

  /** Fires the signal if there is a cause. */
  deliver(): void {
    if (this.cause !== undefined) this.#controller?.abort(this.cause.error());
  }
}
