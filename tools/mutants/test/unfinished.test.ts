import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Mutant } from '../src/mutant.ts';
import { Unfinished } from '../src/unfinished.ts';

it('goes on with what an interrupted run left, and then with all', () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-unfinished-'));
  const file = join(directory, 'unfinished.json');
  const mutants: Mutant[] = ['a', 'b', 'c'].map((name) => {
    return { name, title: '', edits: [] };
  });
  const left = (run: Unfinished): string[] =>
    mutants.filter((mutant) => run.has(mutant)).map(({ name }) => name);

  const first = new Unfinished(file, mutants);
  expect(left(first)).toEqual(['a', 'b', 'c']);
  first.killed(mutants[1]!);
  const second = new Unfinished(file, mutants);
  expect(left(second)).toEqual(['a', 'c']);
  second.killed(mutants[0]!);
  second.killed(mutants[2]!);
  expect(existsSync(file)).toBe(false);
  expect(left(new Unfinished(file, mutants))).toEqual(['a', 'b', 'c']);
  rmSync(directory, { recursive: true });
});
