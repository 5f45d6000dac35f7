import type { Edit } from '../../../../tools/mutants/src/mutant.ts';

export type Property = 'electionSafety' | 'leaderCompleteness' | 'stateMachineSafety' | 'freshRead';

/** A model's counterexample, played against the real code. */
export interface Scenario {
  /** The model's switch. */
  readonly guard: string;
  /** Remove the guard from the code. Each replaces one expression by another. */
  readonly edits: readonly Edit[];
  /** What is violated without the guard. */
  readonly violates: Property;
  play(): void;
}

export function check(property: Property, holds: boolean): void {
  if (!holds) throw new Error(`${property} is violated`);
}

/** `edit('raft/notice', …)` changes packages/raft/src/notice.ts. */
export function edit(module: string, find: string, replace: string): Edit {
  return { file: `packages/${module.replace('/', '/src/')}.ts`, find, replace };
}
