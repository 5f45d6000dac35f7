// Calls the files of examples/with-lock, in the Go and Java drivers.
import { testsWithFile } from '../consul/servers.ts';
import type { Caller, Driver } from '../drivers/driver.ts';
import { IN_GO, inJava, jars } from '../drivers/runners.ts';

export const GUIDE_FILES = [
  { language: 'Go', recipe: 'holders go-guide', ...IN_GO },
  { language: 'Java', recipe: 'WithGuide', ...inJava(['WithGuide'], [jars('jetcd')]) },
].filter(({ file }) => testsWithFile(file));

/** One client, with one call of `withLock` at a time. The work ignores its cancellation. */
export class GuideProgram {
  /** Set when the work starts. */
  token: number | undefined;
  isCancelled = false;
  readonly #caller: Caller;

  private constructor(driver: Driver) {
    this.#caller = driver.attach((event, text) => {
      if (event === 'token') this.token = Number(text);
      else this.isCancelled = true;
    });
  }

  static async open(driver: Driver, recipe: string, ...words: string[]): Promise<GuideProgram> {
    const program = new GuideProgram(driver);
    await program.#caller.ask(['open', recipe, ...words].join(' '));
    return program;
  }

  async start(name: string, waitMs = 300_000): Promise<void> {
    this.token = undefined;
    this.isCancelled = false;
    await this.#caller.ask(`start ${name} ${waitMs} ${this.#caller.id}`);
  }

  /** Resolves to true when the work starts, and to false if the lock stays taken. */
  granted(): Promise<boolean> {
    return this.#caller.ask('granted');
  }

  async acquire(name: string, waitMs?: number): Promise<boolean> {
    await this.start(name, waitMs);
    return this.granted();
  }

  /** Cancels the caller's context, or interrupts its thread. */
  cancel(): Promise<unknown> {
    return this.#caller.ask('cancel');
  }

  /** Lets the work return, and settles as `withLock` does. */
  release(): Promise<unknown> {
    return this.#caller.ask('release -');
  }

  fail(): Promise<unknown> {
    return this.#caller.ask('fail');
  }
}
