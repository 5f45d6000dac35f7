import { type ByteString, printable } from '@lockstep/model';
import type { Outcome } from './redis-key-copy.ts';

/** How often progress is told. */
const PROGRESS_MS = 1000;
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
  readonly #progress: NodeJS.Timeout;
  #total = 0;

  constructor() {
    this.#progress = setInterval(() => this.#tell(), PROGRESS_MS);
  }

  /** About how many keys there are. */
  expect(keys: number): void {
    this.#total = keys;
  }

  count(outcome: Outcome): void {
    this.#counts[outcome]++;
  }

  /** `why` follows "keys"; without a name, `keys` of them. */
  leaveOut(why: string, key: ByteString | undefined, keys = 1): void {
    const reason = this.#leftOut.get(why) ?? { keys: 0, names: [] };
    reason.keys += keys;
    if (key !== undefined && reason.names.length < NAMED) reason.names.push(shown(key));
    this.#leftOut.set(why, reason);
  }

  /** No more progress. */
  stop(): void {
    clearInterval(this.#progress);
  }

  /** Prints the result; false when keys were left out. */
  print(): boolean {
    this.stop();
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
    return this.#leftOut.size === 0;
  }

  #tell(): void {
    const left = [...this.#leftOut.values()].reduce((sum, { keys }) => sum + keys, 0);
    const { imported, there, gone } = this.#counts;
    const seen = imported + there + gone + left;
    console.error(`${seen.toLocaleString('en')} of about ${this.#total.toLocaleString('en')} keys`);
  }
}

const keysOf = (count: number): string =>
  `${count.toLocaleString('en')} ${count === 1 ? 'key' : 'keys'}`;

/** Bytes as text when they are text. */
function shown(key: ByteString): string {
  const text = Buffer.from(key, 'latin1').toString('utf8');
  return /^[^\p{C}\ufffd]*$/u.test(text) ? text : JSON.stringify(key);
}
