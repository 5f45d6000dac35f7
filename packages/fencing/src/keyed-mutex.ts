/** Runs the tasks of each key one at a time, in order of arrival. */
export class KeyedMutex {
  readonly #last = new Map<string, Promise<void>>();

  async run<Result>(key: string, task: () => Promise<Result>): Promise<Result> {
    const before = this.#last.get(key);
    const { promise: done, resolve: end } = withResolver();
    this.#last.set(key, done);
    try {
      await before;
      return await task();
    } finally {
      end();
      if (this.#last.get(key) === done) this.#last.delete(key);
    }
  }
}

function withResolver(): { promise: Promise<void>; resolve: () => void } {
  let resolve = (): void => undefined;
  const promise = new Promise<void>((settle) => {
    resolve = settle;
  });
  return { promise, resolve };
}
