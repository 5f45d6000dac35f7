import { type ByteString, printable } from '@lockstep/model';
import { printJson } from '../client/output.ts';
import { Progress } from '../client/progress.ts';
import type { Outcome } from './redis-key-copy.ts';

/** Keys named for each reason why some were left out. */
const NAMED = 5;

interface Reason {
  keys: number;
  readonly names: string[];
}

/** Progress of an import while it runs, and what came of it. */
export class ImportReport {
  readonly #counts: Record<Outcome, number> = { imported: 0, there: 0, gone: 0 };
  readonly #leftOut = new Map<string, Reason>();
  readonly #startedAt = performance.now();
  readonly #progress = new Progress('importing', { unit: 'keys' });

  /** About how many keys there are. */
  expect(keys: number): void {
    this.#progress.set(0, keys);
  }

  count(outcome: Outcome): void {
    this.#counts[outcome]++;
    this.#progress.add();
  }

  /** `why` follows "keys"; without a name, `keys` of them. */
  leaveOut(why: string, key: ByteString | undefined, keys = 1): void {
    const reason = this.#leftOut.get(why) ?? { keys: 0, names: [] };
    reason.keys += keys;
    this.#progress.add(keys);
    if (key !== undefined && reason.names.length < NAMED) reason.names.push(shown(key));
    this.#leftOut.set(why, reason);
  }

  /** No more progress. */
  stop(): void {
    this.#progress.finish();
  }

  /** Prints the result; false when keys were left out. */
  print(warnings: readonly string[], json = false): boolean {
    this.stop();
    const { imported, there } = this.#counts;
    const leftOut = [...this.#leftOut].map(([reason, rest]) => ({ reason, ...rest }));
    if (json) printJson({ imported, existing: there, leftOut, warnings });
    else this.#printLines(warnings);
    return leftOut.length === 0;
  }

  #printLines(warnings: readonly string[]): void {
    const { imported, there } = this.#counts;
    const seconds = ((performance.now() - this.#startedAt) / 1000).toFixed(1);
    console.log(`imported ${keysOf(imported)} in ${seconds} s`);
    if (there > 0) {
      console.log(`left ${keysOf(there)} as they were: here already (--replace overwrites)`);
    }
    for (const [why, { keys, names }] of this.#leftOut) {
      const more = names.length > 0 && keys > names.length ? ', …' : '';
      const named = names.length === 0 ? '' : `: ${names.join(', ')}${more}`;
      console.log(printable(`NOT imported: ${keysOf(keys)} ${why}${named}`));
    }
    for (const warning of warnings) console.log(`warning: ${warning}`);
  }
}

export const keysOf = (count: number): string =>
  `${count.toLocaleString('en')} ${count === 1 ? 'key' : 'keys'}`;

/** Bytes as text when they are text. */
function shown(key: ByteString): string {
  const text = Buffer.from(key, 'latin1').toString('utf8');
  return /^[^\p{C}\ufffd]*$/u.test(text) ? text : JSON.stringify(key);
}
