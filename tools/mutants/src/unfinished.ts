import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { Mutant } from './mutant.ts';

/** Stores the mutants that a full run has not killed yet, so that the next run can continue. */
export class Unfinished {
  readonly #file: string;
  #names: readonly string[];

  /** Starts with the mutants left from the last run, or with all if that run finished. */
  constructor(file: string, mutants: readonly Mutant[]) {
    this.#file = file;
    const all = mutants.map(({ name }) => name);
    const left = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as string[]) : [];
    const known = all.filter((name) => left.includes(name));
    this.#names = known.length === 0 ? all : known;
  }

  has({ name }: Mutant): boolean {
    return this.#names.includes(name);
  }

  killed({ name }: Mutant): void {
    this.#names = this.#names.filter((each) => each !== name);
    if (this.#names.length === 0) rmSync(this.#file, { force: true });
    else writeFileSync(this.#file, `${JSON.stringify(this.#names, undefined, 2)}\n`);
  }
}
