import { useLayoutEffect, useReducer } from 'preact/hooks';

/** State outside the component tree. Components follow it with `useStore`. */
export class Store {
  readonly listeners = new Set<() => void>();
  #isFramePending = false;

  changed(): void {
    for (const listener of this.listeners) listener();
  }

  /** For frequent changes: renders once per frame, and not at all in a hidden tab. */
  changedByNextFrame(): void {
    if (this.#isFramePending) return;
    this.#isFramePending = true;
    requestAnimationFrame(() => {
      this.#isFramePending = false;
      this.changed();
    });
  }
}

export class Cell<T> extends Store {
  value: T;

  constructor(value: T) {
    super();
    this.value = value;
  }

  set(value: T): void {
    if (value === this.value) return;
    this.value = value;
    this.changed();
  }
}

/** Renders the calling component again whenever the store changes. */
export function useStore<S extends Store>(store: S): S {
  const [, update] = useReducer<number, void>((count) => count + 1, 0);
  useLayoutEffect(() => {
    const listener = (): void => update();
    store.listeners.add(listener);
    return () => void store.listeners.delete(listener);
  }, [store]);
  return store;
}
