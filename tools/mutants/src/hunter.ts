import { type ChildProcess, fork } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Replay } from '@lockstep/simulator';
import { bundle, bundleDirectory, bundleSwitched } from './bundle.ts';
import type { Outcome, Trial } from './hunt.ts';
import type { Mutant } from './mutant.ts';
import type { Kill } from './table.ts';

/** A typo in a mutant's text must not count as a kill. */
const BROKEN = /ReferenceError|SyntaxError|is not a function/;

/** Searches for one mutant at a time. All that have a switch share one process. */
export class Hunter {
  readonly #directory = bundleDirectory();
  readonly #file = join(this.#directory, 'switched.mjs');
  readonly #switched: Promise<readonly Mutant[]>;
  #shared: ChildProcess | undefined;

  constructor(mutants: readonly Mutant[]) {
    this.#switched = bundleSwitched(this.#file, mutants);
  }

  close(): void {
    this.#shared?.kill();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** Runs seeds until one fails because of the mutant, or the CPU time is spent. */
  async hunt(mutant: Mutant, seeds: Iterable<number>, seconds: number): Promise<Kill | undefined> {
    const { name, scenario = 'mixed', killedBy } = mutant;
    const own = (await this.#switched).includes(mutant) ? undefined : await this.#alone(mutant);
    this.#shared ??= start(this.#file);
    let [spent, tried] = [0, 0];
    try {
      for (const seed of seeds) {
        if (spent > seconds) break;
        const outcome = await run(own ?? this.#shared, { mutant: name, scenario, seed });
        spent += outcome.cpuSeconds;
        tried += 1;
        if (outcome.violation === undefined) continue;
        const { invariant, message } = outcome.violation;
        if (BROKEN.test(message)) throw new Error(`mutant ${name} does not run: ${message}`);
        if (killedBy?.includes(invariant) === false) continue;
        // Never cached: it also shows that no earlier mutant has left the process damaged.
        const { violation } = await run(this.#shared, { scenario, seed });
        if (violation !== undefined) {
          console.log(`seed ${seed} of ${scenario} fails without a mutant: ${violation.invariant}`);
          continue;
        }
        const cpuSeconds = Math.round(spent * 10) / 10;
        const line = message.split('\n')[0]?.slice(0, 160);
        console.log(`${name}: ${invariant} at seed ${seed} after ${cpuSeconds} s: ${line}`);
        return { seed, invariant, cpuSeconds };
      }
    } finally {
      own?.kill();
    }
    console.log(`${name}: SURVIVES ${tried} seeds, ${spent.toFixed(0)} s`);
    return undefined;
  }

  /** Runs a replay once, with the mutant if one is given. */
  async replay(replay: Replay, mutant: Mutant | undefined): Promise<Outcome> {
    const switched = await this.#switched;
    const own = mutant && !switched.includes(mutant) ? await this.#alone(mutant) : undefined;
    this.#shared ??= start(this.#file);
    try {
      return await run(own ?? this.#shared, { ...replay, ...(mutant && { mutant: mutant.name }) });
    } finally {
      own?.kill();
    }
  }

  async #alone(mutant: Mutant): Promise<ChildProcess> {
    const file = join(this.#directory, 'alone.mjs');
    await bundle(file, mutant);
    return start(file);
  }
}

/** Each core has a job, so the collector's threads would only take time from another. */
const start = (file: string): ChildProcess =>
  fork(file, { execArgv: ['--single-threaded-gc', '--min-semi-space-size=32'] });

function run(child: ChildProcess, trial: Trial): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    const fail = (cause: unknown, signal?: string | null): void =>
      reject(new Error(`${JSON.stringify(trial)} ended without a result: ${signal ?? cause}`));
    child.once('exit', fail).once('message', (outcome) => {
      child.off('exit', fail);
      resolve(outcome as Outcome);
    });
    child.send(trial, (error) => error && fail(error));
  });
}
