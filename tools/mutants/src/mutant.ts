import type { ScenarioName } from '@lockstep/simulator';

/** One text replacement in a source file. */
export interface Edit {
  /** Path from the root of the repository. */
  readonly file: string;
  /** Text that occurs exactly once. Any run of whitespace in it matches any other. */
  readonly find: string;
  readonly replace: string;
}

/** A defect that the simulator must find. */
export interface Mutant {
  /** Kebab-case and unique: `--only NAME`. */
  readonly name: string;
  /** The defect, as shown in the results table. */
  readonly title: string;
  readonly edits: readonly Edit[];
  /**
   * Only these invariants count as a kill. Use it for a defect that can break an unrelated
   * invariant first. By default any invariant counts.
   */
  readonly killedBy?: readonly string[];
  /** The scenario that must find it. By default that of its group in catalogue.ts. */
  readonly scenario?: ScenarioName;
}

export interface Span {
  readonly start: number;
  readonly end: number;
}

/** Throws unless the edit's text occurs exactly once. */
export function locate(mutant: Mutant, { file, find }: Edit, text: string): Span {
  const matches = [...text.matchAll(patternOf(find))];
  const [match] = matches;
  if (match === undefined || matches.length !== 1) {
    throw new Error(
      `mutant ${mutant.name}: in ${file} this occurs ${matches.length} times, not once:\n` +
        `${find}\nAdapt the mutant to the present code.`,
    );
  }
  return { start: match.index, end: match.index + match[0].length };
}

/** Applies the mutant's edits for `file` to `text`. */
export function applyEdits(mutant: Mutant, file: string, text: string): string {
  let changed = text;
  for (const edit of mutant.edits) {
    if (edit.file !== file) continue;
    const { start, end } = locate(mutant, edit, changed);
    changed = changed.slice(0, start) + edit.replace + changed.slice(end);
  }
  return changed;
}

/** Whitespace is matched loosely, so that reformatting cannot break a mutant. */
function patternOf(find: string): RegExp {
  const words = find.trim().split(/\s+/);
  const escaped = words.map((word) => word.replace(/[\\^$.*+?()[\]{}|/-]/g, '\\$&'));
  return new RegExp(escaped.join('\\s+'), 'g');
}
