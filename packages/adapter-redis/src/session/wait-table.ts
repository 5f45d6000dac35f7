import type { BinaryWriter, ByteString, Incarnation, Sequence } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { encodeReleaseWaiter, type WaiterEvent } from '@lockstep/state-machine';
import { MEMBER } from '../acl/user-table.ts';
import type { ClientSession } from '../local/client-session.ts';
import { encodeWords } from '../procedures/encoding.ts';
import { CommandExecution, performRead } from '../procedures/execution.ts';
import { keysOf } from '../state/command-keys.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { CommandError, NO_LEADER } from '../wire/errors.ts';
import { error, type Reply } from '../wire/reply.ts';
import { type Call, LoggedCall } from './call.ts';

/** A connection whose command waits in a replicated queue. */
export interface BlockedSession extends ClientSession {
  unblock(call: LoggedCall, reply: Reply): void;
  requeue(call: LoggedCall): void;
}

/** A blocking command, whether it is held back, submitted or queued. */
export type TimedWait = Pick<LoggedCall, 'spec' | 'argv' | 'submittedMs'>;

interface Wait {
  readonly call: LoggedCall;
  readonly incarnation: Incarnation;
  readonly session: BlockedSession;
  /** The reply if the waiter leaves the queue without being served. */
  unserved: Reply;
  isLeaving?: true;
}

const UNBLOCKED = error('UNBLOCKED client unblocked via CLIENT UNBLOCK');
const REPLACED = error(
  'UNBLOCKED another connection with the same owner took this place in the queue: ' +
    'give each contender its own owner name',
);
/** Blocking commands never wrap another command, so this resolver is not called. */
const NO_WRAPPERS = () => UNBLOCKED;

/** A wait keeps this deadline when it is queued again. Apply reports an invalid time limit. */
function deadlineOf({ spec, argv = [], submittedMs }: TimedWait): number {
  try {
    return submittedMs + (spec.waitMs?.(argv) || Number.POSITIVE_INFINITY);
  } catch (failure) {
    if (failure instanceof CommandError) return Number.POSITIVE_INFINITY;
    throw failure;
  }
}

const isOverdue = (wait: TimedWait, { server }: ClientSession): boolean =>
  deadlineOf(wait) <= server.clock.monotonicMs();

/**
 * This member's blocked commands by sequence number, to route waiter events to connections. If the
 * client disconnects, its waiter is removed, or what it was granted meanwhile is given back.
 */
export class WaitTable {
  /** A client of this member has waited for a job. */
  hasWorkers = false;
  #isStopping = false;
  readonly #waits = new Map<Sequence, Wait>();
  readonly #replica: Replica;
  readonly #encoder: BinaryWriter;

  constructor(replica: Replica, encoder: BinaryWriter) {
    this.#replica = replica;
    this.#encoder = encoder;
  }

  add(call: LoggedCall, session: BlockedSession): void {
    const { incarnation } = this.#replica;
    this.#waits.set(call.sequence, {
      call,
      incarnation,
      session,
      unserved: call.spec.unserved ?? null,
    });
    if (call.isGone || this.withholds(call.spec)) this.abandon(call);
  }

  /**
   * Leaves new jobs to the workers of other members. The waits end with their connections.
   * Until `done` is called, the log can still serve them.
   */
  stopTakingJobs(done: () => void): void {
    this.#isStopping = true;
    for (const { call } of this.#waits.values()) if (this.withholds(call.spec)) this.abandon(call);
    // This changes nothing, and is applied after all earlier commands of this member.
    if (this.hasWorkers)
      this.#replica.submit(encodeReleaseWaiter(0), { applied: done, failed: done });
    else done();
  }

  withholds(spec: Call['spec']): boolean {
    return this.#isStopping && spec.waitsForJobs === true;
  }

  has(call: Call | undefined): call is LoggedCall {
    return call instanceof LoggedCall && this.#waits.get(call.sequence)?.call === call;
  }

  /** The connection of a blocked command closed, or the command got its reply without the log. */
  abandon(call: Call | undefined): void {
    if (this.has(call)) this.#replica.submit(encodeReleaseWaiter(call.sequence));
  }

  /** Ends a wait without the log, and returns its reply. Undefined if the wait goes on. */
  expire(
    wait: TimedWait | undefined,
    session: ClientSession,
    isCutOff: boolean,
  ): Reply | undefined {
    const call = wait instanceof LoggedCall ? wait : undefined;
    if (wait?.spec.waitMs === undefined || call?.reply !== undefined) return undefined;
    const isDue = isOverdue(wait, session);
    if (!isDue && !isCutOff) return undefined;
    this.abandon(call);
    return isDue ? (wait.spec.unserved ?? null) : NO_LEADER;
  }

  /**
   * CLIENT UNBLOCK. The reply is sent once the log removes the waiter, unless it is served first.
   * Returns false if the call is not waiting.
   */
  leave(call: Call | undefined, withError: boolean): boolean {
    const wait = call instanceof LoggedCall ? this.#waits.get(call.sequence) : undefined;
    if (wait === undefined) return false;
    wait.isLeaving = true;
    if (withError) wait.unserved = UNBLOCKED;
    this.#replica.submit(encodeReleaseWaiter(wait.call.sequence));
    return true;
  }

  /**
   * After a snapshot install, forgets waiters that left their queue, as their events were skipped.
   * A lock that one of them got ends with its expiry or its connection.
   */
  skipped(): void {
    const { member, state } = this.#replica;
    for (const [request, { call, incarnation }] of this.#waits) {
      const [key = ''] = keysOf(call.spec, call.argv ?? [], NO_WRAPPERS) ?? [];
      const waiters = state.waiters(keyspaceOf(call.db), key);
      const isQueued = waiters.some(
        (waiter) =>
          waiter.request === request &&
          waiter.origin === member &&
          waiter.incarnation === incarnation,
      );
      if (!isQueued) this.#waits.delete(request);
    }
  }

  get size(): number {
    return this.#waits.size;
  }

  ended({ waiter, outcome, result, isPassedOver }: WaiterEvent): void {
    if (waiter.origin !== this.#replica.member) return;
    const wait = this.#waits.get(waiter.request);
    if (wait === undefined || wait.incarnation !== waiter.incarnation) return;
    this.#waits.delete(waiter.request);
    const { call, session, unserved } = wait;
    const argv = call.argv ?? [];
    if (outcome !== 'served' && this.withholds(call.spec)) return;
    if (call.isGone) {
      if (outcome === 'served') this.giveBack(call, session, result);
    } else if (isPassedOver && !wait.isLeaving && !isOverdue(call, session)) session.requeue(call);
    else if (outcome !== 'served')
      session.unblock(call, outcome === 'replaced' ? REPLACED : unserved);
    else session.unblock(call, this.#reply(session, call, argv, result));
  }

  #reply(
    session: BlockedSession,
    { spec, db }: LoggedCall,
    argv: readonly ByteString[],
    result: unknown,
  ): Reply {
    if (spec.reread === undefined) return spec.served!(session, argv, result, db);
    const { state: reader } = this.#replica;
    const { time, wall } = reader;
    const execution = new CommandExecution({
      reader,
      time,
      wall,
      db,
      principal: session.principal,
    });
    return performRead(execution, spec, spec.reread(argv, result));
  }

  /** False if the command got nothing that can be given back. */
  giveBack(call: LoggedCall, session: BlockedSession, result: unknown, revision?: number): boolean {
    const words = call.spec.giveBack?.(call.argv ?? [], result, revision);
    if (words === undefined) return false;
    const origin = { principal: MEMBER, db: call.db, client: undefined };
    session.flow.cleanUp(encodeWords(this.#encoder, origin, words));
    return true;
  }
}
