// Finds the pending commands that have timed out.
//
// A Redis connection's commands time out together, because one that failed alone would leave a
// hole. They wait until the connection's newest request has had its time, so that it does not fail
// early for an older one's sake. But none waits for more than twice the timeout. With 7 s, and
// requests at 0 and 3 s, both fail at 10 s. If the client goes on sending, all fail at 14 s.
import type { Sequence } from '@lockstep/model';
import { NONE } from '@lockstep/model';
import type { PendingCommand, PendingCommands } from './pending-commands.ts';

const NEVER = Number.POSITIVE_INFINITY;

/** Undefined if the command times out by itself. */
const connectionOf = ({ waiter, caller }: PendingCommand): object | undefined =>
  waiter === undefined || caller?.lastSentMs === undefined ? undefined : caller.connection;

function dueMs(command: PendingCommand, timeoutMs: number): number {
  const { caller, deadlineMs } = command;
  if (connectionOf(command) === undefined) return deadlineMs;
  return Math.max(deadlineMs, Math.min(caller!.lastSentMs!, deadlineMs) + timeoutMs);
}

export class Timeouts {
  readonly #pending: PendingCommands;
  /** Sequences below this have timed out, or never do. Deadlines grow with the sequence. */
  #expired: Sequence = 1;

  constructor(pending: PendingCommands) {
    this.#pending = pending;
  }

  get firstDeadlineMs(): number {
    const pending = this.#pending;
    return pending.get(Math.max(this.#expired, pending.first))?.deadlineMs ?? NEVER;
  }

  /** Called when the sequences restart at 1. */
  restart(): void {
    this.#expired = 1;
  }

  /** The commands to fail now, oldest first. One that has already failed may come again. */
  take(nowMs: number, timeoutMs: number): readonly PendingCommand[] {
    const pending = this.#pending;
    this.#expired = Math.max(this.#expired, pending.first);
    if (this.#expired === pending.next) return NONE;
    const taken: PendingCommand[] = [];
    const failing = new Set<object | undefined>();
    for (let sequence = this.#expired; sequence < pending.next; sequence++) {
      const command = pending.get(sequence)!;
      // A hello or clean-up has no deadline, and must not keep later commands from timing out.
      const isEndless = command.deadlineMs === NEVER;
      if (!isEndless && command.deadlineMs > nowMs && failing.size === 0) break;
      const connection = connectionOf(command);
      const isDue = failing.has(connection) || dueMs(command, timeoutMs) <= nowMs;
      if (isDue) taken.push(command);
      if (isDue && connection !== undefined) failing.add(connection);
      if ((isDue || isEndless) && sequence === this.#expired) this.#expired++;
    }
    return taken;
  }
}
