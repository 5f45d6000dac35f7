import type { FenceStore } from './fenced-resource.ts';
import { GuardQueue } from './guard-queue.ts';
import { resourceName } from './resource-name.ts';
import { checkToken, parseToken } from './token.ts';

/** Keeps high-water marks in memory, for a resource that lives and ends with this process. */
export class MemoryFenceStore implements FenceStore {
  readonly transactional: boolean = false;
  readonly #marks = new Map<string, number>();
  readonly #queue = new GuardQueue();

  async guard<Result>(
    resource: string,
    token: number,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const [name, checked] = [resourceName(resource), parseToken(token)];
    return this.#queue.run(name, { resource: name, token: checked }, (withNested) => {
      checkToken(name, checked, this.#marks.get(name) ?? 0);
      this.#marks.set(name, checked);
      return withNested(work);
    });
  }

  async highest(resource: string): Promise<number> {
    return this.#marks.get(resourceName(resource)) ?? 0;
  }
}
