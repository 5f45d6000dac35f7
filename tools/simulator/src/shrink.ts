import type { AnyFault, RunResult } from './result.ts';
import type { Settings } from './settings.ts';
import { type RunOptions, simulate } from './simulate.ts';

export interface ShrinkOptions {
  /** Called for each smaller run that still fails. */
  readonly tell?: (line: string) => void;
  readonly runsMax?: number;
  /** Replaces `simulate` in tests. */
  readonly run?: (options: RunOptions) => RunResult | Promise<RunResult>;
}

/**
 * Makes a failing run smaller while it breaks the same invariant: first less time, then fewer
 * faults (ddmin), clients and programs, and the faults once more. Returns the smallest run found.
 */
export function shrink(failed: RunResult, options: ShrinkOptions = {}): Promise<RunResult> {
  return new Shrinker(failed, options).shrink();
}

class Shrinker {
  readonly #options: ShrinkOptions;
  readonly #invariant: string;
  #best: RunResult;
  #runsLeft: number;

  constructor(failed: RunResult, options: ShrinkOptions) {
    this.#options = options;
    this.#invariant = failed.violation?.invariant ?? '';
    this.#best = failed;
    this.#runsLeft = options.runsMax ?? 400;
  }

  async shrink(): Promise<RunResult> {
    if (this.#invariant === '') return this.#best;
    await this.#lessTime();
    await this.#fewerFaults();
    await this.#fewerClients();
    await this.#fewerPrograms();
    await this.#fewerFaults();
    return this.#best;
  }

  /** If this run breaks the same invariant, keeps it as the best and returns true. */
  async #stillFails(
    settings: Settings,
    faults: readonly AnyFault[],
    what: () => string,
  ): Promise<boolean> {
    if (this.#runsLeft <= 0) return false;
    this.#runsLeft -= 1;
    const result = await (this.#options.run ?? simulate)({
      seed: this.#best.seed,
      settings,
      faults,
    });
    if (result.violation?.invariant !== this.#invariant) return false;
    this.#best = result;
    this.#options.tell?.(what());
    return true;
  }

  async #lessTime(): Promise<void> {
    const { violation, settings, faults } = this.#best;
    const endMs = Math.ceil((violation?.atUs ?? 0) / 1000) + 1;
    const fails = (faultsMs: number): Promise<boolean> => {
      const kept = faults.filter(({ atMs }) => atMs < faultsMs);
      return this.#stillFails({ ...settings, faultsMs }, kept, () => `${faultsMs} ms of faults`);
    };
    let [low, high] = [0, settings.faultsMs];
    if (endMs < high && (await fails(endMs))) high = endMs;
    while (high - low > 100) {
      const middle = Math.floor((low + high) / 2);
      if (await fails(middle)) high = middle;
      else low = middle;
    }
  }

  /** Delta debugging: leaves out ever smaller parts of the script. */
  async #fewerFaults(): Promise<void> {
    let parts = 2;
    while (this.#best.faults.length > 0 && this.#runsLeft > 0) {
      const { faults, settings } = this.#best;
      const size = Math.ceil(faults.length / parts);
      let found = false;
      for (let from = 0; from < faults.length && !found; from += size) {
        const kept = faults.filter((_, at) => at < from || at >= from + size);
        found = await this.#stillFails(settings, kept, () => `${kept.length} faults`);
      }
      if (found) parts = Math.max(2, parts - 1);
      else if (size <= 1) return;
      else parts = Math.min(faults.length, parts * 2);
    }
  }

  async #fewerPrograms(): Promise<void> {
    for (const name of this.#best.settings.callers?.programs ?? []) {
      const { settings, faults } = this.#best;
      const programs = settings.callers!.programs.filter((other) => other !== name);
      const fewer = { ...settings, callers: { ...settings.callers, programs } };
      await this.#stillFails(fewer, faults, () => `without ${name}`);
    }
  }

  async #fewerClients(): Promise<void> {
    for (const name of [
      'clientsPerNode',
      'adapterClients',
      'bridgedClients',
      'consulClients',
      'carelessClients',
    ] as const) {
      while ((this.#best.settings[name] ?? 0) > 0) {
        const { settings, faults } = this.#best;
        const fewer = { ...settings, [name]: settings[name]! - 1 };
        if (!(await this.#stillFails(fewer, faults, () => `${name} ${fewer[name]}`))) break;
      }
    }
  }
}
