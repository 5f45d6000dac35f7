import { AsyncLocalStorage } from 'node:async_hooks';
import { checkToken } from './token.ts';

export interface Mark {
  readonly resource: string;
  readonly token: number;
}

/** For each key, the end of the last task in its queue. */
type Tails = Map<string, Promise<unknown>>;

/** One running task. */
interface Section {
  readonly queue: GuardQueue;
  readonly key: string;
  readonly mark: Mark | undefined;
  readonly nested: Tails;
  isOver: boolean;
}

interface Wait {
  readonly held: readonly string[];
  readonly wanted: string;
}

/** The tasks that the current code runs inside, outermost first. */
const enclosing = new AsyncLocalStorage<readonly Section[]>();

/** Wraps a guard's work, so that it ends only after the guards that it has started. */
export type WithNested = <Result>(work: () => Promise<Result>) => Promise<Result>;

/**
 * Runs the tasks of each key one at a time, in order of arrival. A task that is started inside
 * another of its key shares that one's section, because it would otherwise wait for ever.
 */
export class GuardQueue {
  readonly #tails: Tails = new Map();
  readonly #waits = new Set<Wait>();

  async run<Result>(
    key: string,
    mark: Mark | undefined,
    task: (withNested: WithNested, isNested: boolean) => Promise<Result>,
  ): Promise<Result> {
    const outer = (enclosing.getStore() ?? []).filter(({ isOver }) => !isOver);
    const own = outer.filter(({ queue }) => queue === this);
    if (mark !== undefined) checkNesting(mark, own);
    const parent = own.findLast((one) => one.key === key);
    const wait = { held: own.map((one) => one.key), wanted: key };
    if (parent === undefined && own.length > 0) {
      if (this.#waitsFor(key, wait.held)) {
        throw new Error(`The guard of '${key}' would deadlock. Always nest in the same order`);
      }
      this.#waits.add(wait);
    }
    const section: Section = { queue: this, key, mark, nested: new Map(), isOver: false };
    const withNested: WithNested = async (work) => {
      try {
        return await enclosing.run([...outer, section], work);
      } finally {
        while (section.nested.has(key)) await section.nested.get(key);
        section.isOver = true;
      }
    };
    return enqueue(parent?.nested ?? this.#tails, key, () => {
      this.#waits.delete(wait);
      return task(withNested, parent !== undefined);
    });
  }

  /** Whether the holder of `key` waits for one of `keys`, directly or through other holders. */
  #waitsFor(key: string, keys: readonly string[]): boolean {
    const reached = new Set([key]);
    for (const each of reached) {
      for (const { held, wanted } of this.#waits) if (held.includes(each)) reached.add(wanted);
    }
    return keys.some((one) => reached.has(one));
  }
}

/** After a higher token had passed, the outer work would go on writing with a stale one. */
function checkNesting({ resource, token }: Mark, outer: readonly Section[]): void {
  const held = outer.find(({ mark }) => mark?.resource === resource)?.mark?.token ?? token;
  checkToken(resource, token, held);
  if (token === held) return;
  throw new Error(
    `Token ${token} cannot guard '${resource}' inside its guard with token ${held}. ` +
      'Let that guard end first',
  );
}

function enqueue<Result>(tails: Tails, key: string, task: () => Promise<Result>): Promise<Result> {
  const running = Promise.resolve(tails.get(key)).then(task);
  const leave = (): void => {
    if (tails.get(key) === tail) tails.delete(key);
  };
  const tail = running.then(leave, leave);
  tails.set(key, tail);
  return running;
}
