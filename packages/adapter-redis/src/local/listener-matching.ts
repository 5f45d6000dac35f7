import { clientOn, countRefusal } from '@lockstep/listener';
import { Matcher } from '../wire/glob.ts';

interface Listener {
  destroy(): void;
}

/**
 * Bounds pattern matching for PSUBSCRIBE and ACL patterns. Each listener has one Matcher budget per
 * transaction. A listener that uses it up is closed, because it would miss messages.
 */
export class ListenerMatching {
  readonly #matchers = new Map<Listener, Matcher>();

  /** Resets the budgets at the start of a transaction. */
  renew(): void {
    if (this.#matchers.size > 0) this.#matchers.clear();
  }

  of(listener: Listener): Matcher {
    let matcher = this.#matchers.get(listener);
    if (matcher === undefined) {
      let isClosed = false;
      matcher = new Matcher(undefined, () => {
        if (!isClosed) countRefusal('redis-patterns', clientOn('redis'));
        isClosed = true;
        listener.destroy();
      });
      this.#matchers.set(listener, matcher);
    }
    return matcher;
  }
}
