import { type ByteString, probe } from '@lockstep/model';
import { encodeReleaseWaiter, type WaiterEvent } from '@lockstep/state-machine';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import { CommandExecution, performRead } from '../procedures/execution.ts';
import { CommandError, NO_LEADER } from '../wire/errors.ts';
import { error, type Reply } from '../wire/reply.ts';
import type { LoggedCall } from './call.ts';

/**
 * `held`: the log has no room for the command yet, but its time limit runs. `leaving`: its removal
 * from the queue is submitted, and the log may still serve it first.
 */
type State = 'held' | 'submitted' | 'queued' | 'leaving' | 'left';

/**
 * Why the log removed a waiter. `passed over`: this member was unreachable at its turn.
 * `unanswered`: a snapshot hid the outcome, or the member stops. The connection is then closed.
 */
type LogReason = WaiterEvent['outcome'] | 'passed over' | 'unanswered';
/** Why this member ends a wait. `abandoned`: the client has gone, or the member stops. */
type LocalReason = 'overdue' | 'cut off' | 'abandoned' | 'unblock' | 'unblock with error';

export interface WaitOwner {
  answerWait(call: LoggedCall | undefined, reply: Reply): void;
  resubmit(call: LoggedCall): void;
  giveBack(call: LoggedCall, result: unknown): boolean;
}

const UNBLOCKED = error('UNBLOCKED client unblocked via CLIENT UNBLOCK');
const REPLACED = error(
  'UNBLOCKED another connection with the same owner took this place in the queue: ' +
    'give each contender its own owner name',
);

/** A blocking command, from its first attempt to start until the log has removed its waiter. */
export class Wait {
  state: State = 'held';
  /** Undefined while it is held. */
  call: LoggedCall | undefined;
  /** It was queued again, so the log no longer has its time limit. */
  isRequeued = false;
  readonly spec: SessionCommand;
  readonly argv: readonly ByteString[];
  readonly sinceMs: number;
  readonly #session: ClientSession;
  readonly #owner: WaitOwner;
  #unserved: Reply;

  constructor(
    session: ClientSession,
    owner: WaitOwner,
    spec: SessionCommand,
    argv: readonly ByteString[],
  ) {
    this.spec = spec;
    this.argv = argv;
    this.sinceMs = session.server.clock.monotonicMs();
    this.#session = session;
    this.#owner = owner;
    this.#unserved = spec.unserved ?? null;
  }

  get isInQueue(): boolean {
    return this.state === 'queued' || this.state === 'leaving';
  }

  get hasQueued(): boolean {
    return this.isInQueue || this.state === 'left';
  }

  get isOverdue(): boolean {
    try {
      const limitMs = this.spec.waitMs?.(this.argv) || Number.POSITIVE_INFINITY;
      return this.sinceMs + limitMs <= this.#session.server.clock.monotonicMs();
    } catch (failure) {
      // Apply reports an invalid time limit.
      if (failure instanceof CommandError) return false;
      throw failure;
    }
  }

  /** `result` is what the log has served. A client that has gone gets nothing: it is given back. */
  end(reason: LocalReason | LogReason, result?: unknown): void {
    const { call, state } = this;
    switch (reason) {
      case 'overdue':
      case 'cut off':
        if (state === 'held') probe('outage ends a wait that the scheduler holds');
        this.#leave();
        this.#owner.answerWait(
          call,
          reason === 'overdue' ? (this.spec.unserved ?? null) : NO_LEADER,
        );
        return;
      case 'abandoned':
      case 'unblock':
      case 'unblock with error':
        if (reason === 'unblock with error') this.#unserved = UNBLOCKED;
        this.#leave();
        return;
    }
    this.state = 'left';
    if (reason === 'unanswered') return;
    if (call!.isGone) {
      if (reason === 'served') this.#owner.giveBack(call!, result);
    } else if (reason === 'passed over' && state === 'queued' && !this.isOverdue) {
      this.state = 'submitted';
      this.isRequeued = true;
      this.#owner.resubmit(call!);
    } else if (reason === 'served') this.#owner.answerWait(call, this.#served(call!.db, result));
    else this.#owner.answerWait(call, reason === 'replaced' ? REPLACED : this.#unserved);
  }

  #leave(): void {
    if (!this.isInQueue) return;
    this.state = 'leaving';
    this.#session.server.replica.submit(encodeReleaseWaiter(this.call!.sequence));
  }

  #served(db: number, result: unknown): Reply {
    const { spec, argv } = this;
    if (spec.reread === undefined) return spec.served!(this.#session, argv, result, db);
    const { principal, server } = this.#session;
    const reader = server.replica.state;
    const options = { reader, time: reader.time, wall: reader.wall, db, principal };
    return performRead(new CommandExecution(options), spec, spec.reread(argv, result));
  }
}
