import type { ByteString, Clock, Timer } from '@lockstep/model';
import { type CommandSpec, hasFlag } from '../state/command.ts';

const BEAT_MS = 100;
/** After a longer gap between beats, clients may have timed out. */
export const STALL_MS = 300;
/** Time after a stall in which a request may have come from the backlog of a socket. */
const BACKLOG_MS = 500;
/** A socket reports its end one event loop iteration after its last data. */
const ITERATION_MS = 5;

/**
 * Detects that this process stalled. During a stall a client may send a request, give up, and
 * continue on another member. This member reads that request before it sees the connection close,
 * so after a stall it waits for a possible close before it changes a lock.
 */
export class StallDetector {
  readonly #clock: Clock;
  readonly #onBeat: (nowMs: number) => void;
  #beatMs: number;
  #backlogUntilMs = Number.NEGATIVE_INFINITY;
  #timer: Timer;

  constructor(clock: Clock, onBeat: (nowMs: number) => void) {
    this.#clock = clock;
    this.#onBeat = onBeat;
    this.#beatMs = clock.monotonicMs();
    this.#timer = clock.setTimer(BEAT_MS, () => this.#beat());
  }

  /** Whether bytes read at `readMs` may have waited in their socket through a stall. */
  mayBeStale(readMs: number): boolean {
    return readMs - this.#beatMs > STALL_MS || readMs < this.#backlogUntilMs;
  }

  /** Calls back once a socket that was just read would have reported its end. */
  afterBacklog(done: () => void): void {
    this.#clock.setTimer(ITERATION_MS, () => this.#clock.setTimer(ITERATION_MS, done));
  }

  close(): void {
    this.#timer.cancel();
  }

  #beat(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#beatMs > STALL_MS) this.#backlogUntilMs = nowMs + BACKLOG_MS;
    this.#beatMs = nowMs;
    this.#timer = this.#clock.setTimer(BEAT_MS, () => this.#beat());
    this.#onBeat(nowMs);
  }
}

/** LOCK subcommands that write, and SET … FENCE. */
export function changesLock(spec: CommandSpec, argv: readonly ByteString[]): boolean {
  if (spec.name !== 'set') return spec.name.startsWith('lock|') && hasFlag(spec, 'write');
  return argv.some((word, at) => at > 2 && word.length === 5 && word.toUpperCase() === 'FENCE');
}
