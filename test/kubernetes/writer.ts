// A client that writes steadily in one protocol, so that its gaps show the cluster's pauses.
import { pass } from '../support/until.ts';
import { CONNECT, type Connection, type Protocol, type Target } from './protocols.ts';

/** An acknowledged write. */
export interface Write {
  readonly value: string;
  readonly atMs: number;
}

export function longestPauseMs(writes: readonly Write[], sinceMs: number): number {
  const times = [sinceMs, ...writes.map(({ atMs }) => atMs).filter((atMs) => atMs > sinceMs)];
  return Math.max(...times.slice(1).map((atMs, i) => atMs - times[i]!));
}

const INTERVAL_MS = 400;
const RECONNECT_MS = 50;
const ANSWER_MS_MAX = 1500;

export class Writer {
  readonly protocol: Protocol;
  readonly writes: Write[] = [];
  lastError = '';
  readonly #target: Target;
  #connection: Connection | undefined;

  constructor(protocol: Protocol, target: Target) {
    this.protocol = protocol;
    this.#target = target;
  }

  async run(isRunning: () => boolean): Promise<void> {
    while (isRunning()) {
      const value = `${this.protocol}${this.writes.length}`;
      this.#connection ??= CONNECT[this.protocol](this.#target);
      try {
        const late = pass(ANSWER_MS_MAX).then(() => Promise.reject(new Error('no answer')));
        await Promise.race([this.#connection.add(value), late]);
        this.writes.push({ value, atMs: performance.now() });
      } catch (error) {
        this.lastError = `${this.protocol}: ${error}`;
        this.disconnect();
      }
      await pass(this.#connection ? INTERVAL_MS : RECONNECT_MS);
    }
    this.disconnect();
  }

  disconnect(): void {
    this.#connection?.close();
    this.#connection = undefined;
  }

  stored(): Promise<string[]> {
    const connection = CONNECT[this.protocol](this.#target);
    return connection.list().finally(connection.close);
  }
}
