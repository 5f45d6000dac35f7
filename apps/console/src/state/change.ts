// One change to the cluster, from the request until its outcome is known.
//
// A request that has been sent cannot be taken back, and an answer can be lost. Say that a save
// is applied, and then the link breaks. The change is now in doubt, so the console reads the key
// until it can tell. It also reads before it sends the request again.
import type { ActionResult } from '@lockstep/admin/api';
import { RETRY_MS, type RequestError } from '../client/requests.ts';
import { sentence } from '../text/format.ts';
import { refreshAccess } from './access.ts';
import { Store } from './store.ts';
import { showToast } from './toast.ts';

export interface ChangeSteps {
  /** Makes the change, and returns a sentence about the result. */
  readonly make: (reason: string) => Promise<string | ActionResult>;
  /** Reads the cluster. Returns a sentence if it shows the change. */
  readonly verify?: (() => Promise<string | undefined>) | undefined;
}

export class Change extends Store {
  isBusy = false;
  /** The user has tried to cancel the request that is under way, or the last one. */
  isCancelled = false;
  /** A request has had no clear answer. A later refusal does not settle that. */
  isInDoubt = false;
  error: RequestError | undefined;
  result: string | undefined;
  /** Why the change may have no effect yet. */
  warning: string | undefined;
  #isWatched = true;
  #timer: number | undefined;

  async send({ make, verify }: ChangeSteps, reason: string): Promise<void> {
    clearTimeout(this.#timer);
    this.isBusy = true;
    this.isCancelled = false;
    this.error = undefined;
    this.changed();
    try {
      const earlier = this.isInDoubt ? await verify?.() : undefined;
      const made = earlier ?? (await make(reason));
      if (typeof made === 'string') this.result = made;
      else [this.result, this.warning] = [made.message, made.warning];
    } catch (thrown) {
      this.error = thrown as RequestError;
      this.isInDoubt ||= this.error.outcomeUnknown;
      void refreshAccess();
    }
    this.isBusy = false;
    this.changed();
    if (!this.#isWatched) this.#announce();
    else if (this.isInDoubt && verify !== undefined) void this.#settle(verify);
  }

  cancel(): void {
    this.isCancelled = true;
    this.changed();
  }

  /** The dialog has gone. A toast will have the outcome of a request that is under way. */
  leave(): void {
    this.#isWatched = false;
    clearTimeout(this.#timer);
  }

  async #settle(verify: NonNullable<ChangeSteps['verify']>): Promise<void> {
    const result = await verify().catch(() => undefined);
    if (this.isBusy || !this.#isWatched || this.result !== undefined) return;
    this.result = result;
    this.changed();
    clearTimeout(this.#timer);
    if (result === undefined) this.#timer = setTimeout(() => this.#settle(verify), RETRY_MS);
  }

  #announce(): void {
    const outcome = this.isInDoubt ? 'Your change may have been made.' : 'Nothing was changed.';
    if (this.warning !== undefined) showToast(`${this.result} ${this.warning}`, 'warning');
    else if (this.result !== undefined) showToast(this.result);
    else showToast(`${outcome} ${sentence(this.error!.message)}`, 'warning');
  }
}
