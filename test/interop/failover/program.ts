import { pass } from '../../support/until.ts';
import type { Caller } from '../drivers/driver.ts';
import type { Library, Way } from './libraries.ts';

const REST_MS = 400;
/** As a supervisor would restart a program that fails to start. */
const RESTART_MS = 2000;
const PICK_MS = 20;

/** One client that takes a step, rests, and takes the next. */
export class Program {
  readonly name: string;
  /** When each step succeeded. */
  readonly stepsMs: number[] = [];
  readonly errors: string[] = [];
  readonly #library: Library;
  readonly way: Way;

  constructor(library: Library, way: Way) {
    this.name = `${library.name}, ${way}`;
    this.#library = library;
    this.way = way;
  }

  /** A reader that picks its replica at random connects again until it has the one at `replicaPort`. */
  async run(
    caller: Caller,
    addresses: readonly string[],
    signal: AbortSignal,
    replicaPort?: number,
  ): Promise<void> {
    const { source, name, picksReplica } = this.#library;
    const succeeds = (request: string): Promise<boolean> =>
      caller.ask(request).catch((error: Error) => {
        this.errors.push(error.message);
        return false;
      });
    signal.addEventListener('abort', () => void succeeds('close'));
    const open = `open ${source} ${name} ${this.way} ${addresses}`;
    const isFree = replicaPort === undefined || !picksReplica || this.way !== 'replica';
    while (!signal.aborted) {
      if (!(await succeeds(open))) await pass(RESTART_MS);
      else if (isFree || (await succeeds(`uses ${replicaPort}`))) break;
      else await succeeds('close').then(() => pass(PICK_MS));
    }
    const call = this.way === 'replica' ? 'read' : 'lock';
    for (let step = 0; !signal.aborted; step++) {
      if (await succeeds(`${call} {job}${name}:${caller.id}:${step}`))
        this.stepsMs.push(performance.now());
      await pass(REST_MS);
    }
  }

  hasWorked(fromMs: number, toMs = Number.POSITIVE_INFINITY): boolean {
    return this.stepsMs.some((ms) => ms > fromMs && ms < toMs);
  }

  /** The longest time without a step that begins between these moments, less the rest. */
  stallMs(fromMs: number, toMs = Number.POSITIVE_INFINITY): number {
    const times = [fromMs, ...this.stepsMs.filter((ms) => ms > fromMs)];
    const gaps = times.slice(1).map((ms, i) => (times[i]! < toMs ? ms - times[i]! : 0));
    return Math.max(REST_MS, ...gaps) - REST_MS;
  }
}
