import { formatBytes, printable } from '@lockstep/model';
import { noteProgress } from './stall-limit.ts';

export interface ProgressOptions {
  /** `bytes`, or a plural such as `keys`. */
  readonly unit: string;
  /** Without a total, no percentage or time left is shown. */
  readonly total?: number | undefined;
  /** Defaults to stderr. */
  readonly stream?: {
    readonly isTTY?: boolean;
    readonly columns?: number;
    write(text: string): unknown;
  };
}

const REDRAW_MS = 200;
const LINE_MS = 5000;
const CLEAR_LINE = '\r\x1b[K';

/**
 * Shows done/total, rate and time left on stderr: one line that is redrawn in a terminal, otherwise
 * a line every 5 s. Work that ends before the first line is due prints nothing.
 */
export class Progress {
  readonly #label: string;
  readonly #unit: string;
  readonly #stream: NonNullable<ProgressOptions['stream']>;
  readonly #redraws: boolean;
  readonly #startedAt = performance.now();
  readonly #timer: NodeJS.Timeout;
  #shownAt = this.#startedAt;
  #total: number | undefined;
  #done = 0;
  #drawn = false;

  constructor(label: string, { unit, total, stream = process.stderr }: ProgressOptions) {
    this.#label = printable(label);
    this.#unit = unit;
    this.#total = total;
    this.#stream = stream;
    this.#redraws = stream.isTTY === true && process.env.TERM !== 'dumb';
    // The timer reports work that stalls; `set` reports work that never yields to a timer.
    this.#timer = setInterval(() => this.#showIfDue(), REDRAW_MS).unref();
  }

  add(count = 1): void {
    this.set(this.#done + count);
  }

  set(done: number, total = this.#total): void {
    if (done !== this.#done) noteProgress();
    this.#done = done;
    this.#total = total;
    this.#showIfDue();
  }

  /** Clears the line so that other output can follow. The next update draws it again. */
  clear(): void {
    if (this.#drawn) this.#stream.write(CLEAR_LINE);
    this.#drawn = false;
  }

  finish(): void {
    clearInterval(this.#timer);
    this.clear();
  }

  #showIfDue(): void {
    const now = performance.now();
    if (now - this.#shownAt < (this.#redraws ? REDRAW_MS : LINE_MS)) return;
    this.#shownAt = now;
    const line = this.#describe((now - this.#startedAt) / 1000);
    this.#drawn = this.#redraws;
    // A line that wraps could not be redrawn.
    const columns = this.#stream.columns || 80;
    this.#stream.write(this.#redraws ? CLEAR_LINE + line.slice(0, columns - 1) : `${line}\n`);
  }

  #describe(seconds: number): string {
    const amount = (count: number): string =>
      this.#unit === 'bytes' ? formatBytes(count) : `${formatCount(count)} ${this.#unit}`;
    const rate = this.#done / seconds;
    const total = this.#total;
    // A total may be an estimate that proves too low.
    if (!total || this.#done > total)
      return `${this.#label}: ${amount(this.#done)}, ${amount(rate)}/s`;
    const done = this.#done;
    const part = this.#unit === 'bytes' ? formatBytes(done) : formatCount(done);
    const share = `${part} of ${amount(total)} (${Math.floor((100 * done) / total)}%)`;
    const left = rate > 0 ? `, ${formatSeconds((total - done) / rate)} left` : '';
    return `${this.#label}: ${share}, ${amount(rate)}/s${left}`;
  }
}

const formatCount = (count: number): string => Math.round(count).toLocaleString('en-US');

function formatSeconds(seconds: number): string {
  return seconds < 120 ? `${Math.ceil(seconds)} s` : `${Math.round(seconds / 60)} min`;
}
