import { type ByteString, fromByteString, toByteString } from '@lockstep/model';
import type { CommandSpec } from '../state/command.ts';

/** One line of SLOWLOG GET. */
export interface SlowCommand {
  id: number;
  wallMs: number;
  tookMs: number;
  /** Lazy, because almost none of a busy member's slow commands is ever looked at. */
  argv: () => readonly ByteString[];
  address: ByteString;
  clientName: ByteString;
}

export interface CommandCount {
  calls: number;
  failed: number;
  /** Total over all calls, from the request's arrival to its reply. */
  tookMs: number;
  /** Histogram: calls that took up to 1 µs, 2 µs, 4 µs and so on. */
  readonly times: number[];
}

const TIMES = 32;
const MICROS_MAX = 2 ** (TIMES - 1);

function timeIndex(tookMs: number): number {
  const micros = Math.min(Math.ceil(tookMs * 1000), MICROS_MAX);
  return micros <= 1 ? 0 : 32 - Math.clz32(micros - 1);
}

/** The duration in µs that `part` of the calls stayed within, rounded up to a power of two. */
export function percentile({ calls, times }: CommandCount, part: number): number {
  let count = 0;
  const at = times.findIndex((some) => {
    count += some;
    return count >= part * calls;
  });
  return 2 ** at;
}

/** The slowest call of one second, for LATENCY HISTORY. */
export interface Spike {
  readonly wallMs: number;
  tookMs: number;
}

const SPIKES_MAX = 160;
/** A script can put an id into its error's code. */
const ERROR_CODES_MAX = 128;
/** The limits at which Redis truncates a SLOWLOG entry. */
const ARGUMENTS_MAX = 32;
const ARGUMENT_BYTES_MAX = 128;

/** Truncates a long text. It copies, because a slice would keep the whole text in memory. */
export function excerpt(text: ByteString): ByteString {
  const rest = text.length - ARGUMENT_BYTES_MAX;
  if (rest <= 0) return text;
  const start = toByteString(fromByteString(text.slice(0, ARGUMENT_BYTES_MAX)));
  return `${start}... (${rest} more bytes)`;
}

export function excerpts(argv: readonly ByteString[]): readonly ByteString[] {
  const shown = argv.slice(0, argv.length > ARGUMENTS_MAX ? ARGUMENTS_MAX - 1 : ARGUMENTS_MAX);
  const cut = shown.map(excerpt);
  const left = argv.length - shown.length;
  if (left > 0) cut.push(`... (${left} more arguments)`);
  return cut;
}

/**
 * This member's command statistics, SLOWLOG and LATENCY data. Durations are what the client sees,
 * so they include the wait for the commit.
 */
export class CommandLog {
  readonly counts = new Map<string, CommandCount>();
  /** Commands that were refused before they ran, by name. */
  readonly rejected = new Map<string, number>();
  /** Errors by their code. */
  readonly errors = new Map<string, number>();
  /** Oldest first. */
  spikes: Spike[] = [];
  /** Threshold of SLOWLOG. Infinity turns it off. */
  slowMs = 0;
  /** Length of SLOWLOG. */
  slowMax = 0;
  /** Threshold of LATENCY. */
  spikeMs = 0;
  /** A ring whose entries are overwritten, as on a busy member every command is slow. */
  #slow: SlowCommand[] = [];
  #slowEnd = 0;
  #lastId = 0;

  constructor(settings: ReadonlyMap<string, string>) {
    this.configure(settings);
  }

  /** Caches the directives, so that they are not parsed for every command. */
  configure(settings: ReadonlyMap<string, string>): void {
    const slowerThanUs = Number(settings.get('slowlog-log-slower-than'));
    this.slowMs = slowerThanUs < 0 ? Number.POSITIVE_INFINITY : slowerThanUs / 1000;
    this.spikeMs = Number(settings.get('latency-monitor-threshold')) || Number.POSITIVE_INFINITY;
    this.slowMax = Math.max(0, Number(settings.get('slowlog-max-len')));
    this.#slow = this.slow.slice(0, this.slowMax).reverse();
    this.#slowEnd = this.#slow.length;
  }

  /** Newest first. Valid until the next `addSlow`. */
  get slow(): SlowCommand[] {
    return this.#slow.slice(this.#slowEnd).concat(this.#slow.slice(0, this.#slowEnd)).reverse();
  }

  forgetSlow(): void {
    this.#slow = [];
    this.#slowEnd = 0;
  }

  /** Counts a call. For a request without a command, counts only the error. */
  answered({ name }: CommandSpec, tookMs: number, error: ByteString | undefined): void {
    if (error !== undefined) this.#countError(error);
    if (name === '') return;
    let count = this.counts.get(name);
    if (count === undefined) {
      count = { calls: 0, failed: 0, tookMs: 0, times: Array(TIMES).fill(0) };
      this.counts.set(name, count);
    }
    count.calls++;
    count.tookMs += tookMs;
    count.times[timeIndex(tookMs)]!++;
    if (error !== undefined) count.failed++;
  }

  #countError(error: ByteString): void {
    const code = error.split(' ', 1)[0]!;
    if (!/^[A-Z][A-Z0-9_]{1,19}$/.test(code)) return;
    if (this.errors.size >= ERROR_CODES_MAX && !this.errors.has(code)) return;
    this.errors.set(code, (this.errors.get(code) ?? 0) + 1);
  }

  addSlow({ wallMs, tookMs, argv, address, clientName }: Omit<SlowCommand, 'id'>): void {
    const id = this.#lastId++;
    if (this.slowMax === 0) return;
    if (this.#slowEnd >= this.slowMax) this.#slowEnd = 0;
    const entry = this.#slow[this.#slowEnd++];
    if (entry === undefined) {
      this.#slow.push({ id, wallMs, tookMs, argv, address, clientName });
      return;
    }
    entry.id = id;
    entry.wallMs = wallMs;
    entry.tookMs = tookMs;
    entry.argv = argv;
    entry.address = address;
    entry.clientName = clientName;
  }

  addSpike(wallMs: number, tookMs: number): void {
    const last = this.spikes.at(-1);
    if (last !== undefined && Math.floor(last.wallMs / 1000) === Math.floor(wallMs / 1000)) {
      last.tookMs = Math.max(last.tookMs, tookMs);
      return;
    }
    this.spikes.push({ wallMs, tookMs });
    if (this.spikes.length > SPIKES_MAX) this.spikes.shift();
  }

  reset(): void {
    this.counts.clear();
    this.rejected.clear();
    this.errors.clear();
  }
}
