/** A changing value. Each iteration gets the newest one, so a slow reader needs no buffer. */
export class Latest<T> implements AsyncIterable<T> {
  #value: T;
  #version = 0;
  #ended = false;
  readonly #readers: (() => void)[] = [];

  constructor(value: T) {
    this.#value = value;
  }

  get value(): T {
    return this.#value;
  }

  set(value: T): void {
    this.#value = value;
    this.#version += 1;
    this.#wakeReaders();
  }

  end(): void {
    this.#ended = true;
    this.#wakeReaders();
  }

  #wakeReaders(): void {
    for (const wake of this.#readers.splice(0)) wake();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T> {
    let seen = -1;
    while (!this.#ended) {
      if (seen === this.#version) {
        await new Promise<void>((resolve) => this.#readers.push(resolve));
      } else {
        seen = this.#version;
        yield this.#value;
      }
    }
  }
}
