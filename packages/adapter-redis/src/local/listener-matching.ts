import { Matcher } from '../wire/glob.ts';

interface Listener {
  destroy(): void;
}

/**
 * Patterns that are tried for listeners, those of PSUBSCRIBE and of their users' rights. Each has
 * one Matcher for all the news of a transaction. Whoever uses it up is closed: it would miss some.
 */
export class ListenerMatching {
  readonly #matchers = new Map<Listener, Matcher>();

  /** Another transaction begins. */
  renew(): void {
    if (this.#matchers.size > 0) this.#matchers.clear();
  }

  /** What is left to it in this transaction. */
  of(listener: Listener): Matcher {
    let matcher = this.#matchers.get(listener);
    if (matcher === undefined) {
      matcher = new Matcher(undefined, () => listener.destroy());
      this.#matchers.set(listener, matcher);
    }
    return matcher;
  }
}
