import { join } from 'node:path';
import { ROOT } from '../bundle.ts';
import { MUTANTS } from '../catalogue.ts';
import type { Edit, Mutant } from '../mutant.ts';

export const REPLAYS = join(ROOT, 'tools/simulator/regressions');

export interface DirectedTest {
  /** Path from the root of the repository. */
  readonly file: string;
  /** A part of the test's name. Of several tests that have it, at least one must fail. */
  readonly name: string;
}

/** A mutant that takes a fix back. The replay of the same name must fail, or `test` if given. */
export interface Revert extends Pick<Mutant, 'name' | 'title' | 'edits'> {
  readonly test?: DirectedTest;
  /** Matches a replay's `Invariant: message`, or the first line of a test's error. */
  readonly failure: RegExp;
}

export const replayPathOf = ({ name }: Revert): string => join(REPLAYS, `${name}.json`);

/** For a fix that a mutant of the catalogue already takes back. */
export function asMutant(name: string): { title: string; edits: readonly Edit[] } {
  const mutant = MUTANTS.find((one) => one.name === name);
  if (mutant === undefined) throw new Error(`a revert names the unknown mutant ${name}`);
  return { title: mutant.title, edits: mutant.edits };
}
