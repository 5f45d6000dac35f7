import type { Mutant } from './mutant.ts';

/** The seed and invariant that killed a mutant. */
export interface Kill {
  readonly seed: number;
  readonly invariant: string;
  /** CPU time of the search. */
  readonly cpuSeconds: number;
}

/** One aligned row for each mutant, then the number killed. */
export function formatResults(
  mutants: readonly Pick<Mutant, 'name' | 'title' | 'scenario'>[],
  kills: ReadonlyMap<string, Kill | undefined>,
): string {
  const head = ['Mutant', 'Killed by', 'Scenario', 'Seed', 'Defect'];
  const rows = mutants.map(({ name, title, scenario = '-' }) => {
    const kill = kills.get(name);
    return [name, kill?.invariant ?? 'SURVIVED', scenario, String(kill?.seed ?? '-'), title];
  });
  const table = [head, ...rows];
  const widths = head.map((_, i) => Math.max(...table.map((row) => row[i]!.length)));
  const lines = table.map((row) => row.map((cell, i) => cell.padEnd(widths[i]!)).join('  '));
  const killed = mutants.filter(({ name }) => kills.get(name) !== undefined).length;
  return [...lines.map((line) => line.trimEnd()), `${killed} of ${mutants.length} killed`].join(
    '\n',
  );
}
