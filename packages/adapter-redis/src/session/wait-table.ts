import type { BinaryWriter, ByteString, Incarnation, Sequence } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { encodeReleaseWaiter, type WaiterEvent } from '@lockstep/state-machine';
import { MEMBER } from '../acl/user-table.ts';
import type { ClientSession } from '../local/client-session.ts';
import { encodeWords } from '../procedures/encoding.ts';
import { CommandExecution, performRead } from '../procedures/execution.ts';
import { keysOf } from '../state/command-keys.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { error, type Reply } from '../wire/reply.ts';
import { LoggedSlot, type Slot } from './slot.ts';

/** A connection whose command waits in a replicated queue. */
export interface BlockedSession extends ClientSession {
  unblock(slot: LoggedSlot, reply: Reply): void;
  requeue(slot: LoggedSlot): void;
}

interface Wait {
  readonly slot: LoggedSlot;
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

/**
 * This member's blocked commands by sequence number, to route waiter events to connections. If the
 * client disconnects, its waiter is removed, or what it was granted meanwhile is given back.
 */
export class WaitTable {
  readonly #waits = new Map<Sequence, Wait>();
  readonly #replica: Replica;
  readonly #encoder: BinaryWriter;

  constructor(replica: Replica, encoder: BinaryWriter) {
    this.#replica = replica;
    this.#encoder = encoder;
  }

  add(slot: LoggedSlot, session: BlockedSession): void {
    const { incarnation } = this.#replica;
    this.#waits.set(slot.sequence, {
      slot,
      incarnation,
      session,
      unserved: slot.spec.unserved ?? null,
    });
    if (slot.isGone) this.#replica.submit(encodeReleaseWaiter(slot.sequence));
  }

  has(slot: Slot | undefined): slot is LoggedSlot {
    return slot instanceof LoggedSlot && this.#waits.get(slot.sequence)?.slot === slot;
  }

  /** The connection of a blocked command closed, or the command got its reply without the log. */
  abandon(slot: Slot | undefined): void {
    if (this.has(slot)) this.#replica.submit(encodeReleaseWaiter(slot.sequence));
  }

  /**
   * CLIENT UNBLOCK. The reply is sent once the log removes the waiter, unless it is served first.
   * Returns false if the slot is not waiting.
   */
  leave(slot: Slot | undefined, withError: boolean): boolean {
    const wait = slot instanceof LoggedSlot ? this.#waits.get(slot.sequence) : undefined;
    if (wait === undefined) return false;
    wait.isLeaving = true;
    if (withError) wait.unserved = UNBLOCKED;
    this.#replica.submit(encodeReleaseWaiter(wait.slot.sequence));
    return true;
  }

  /**
   * After a snapshot install, forgets waiters that left their queue, as their events were skipped.
   * A lock that one of them got ends with its expiry or its connection.
   */
  skipped(): void {
    const { member, state } = this.#replica;
    for (const [request, { slot, incarnation }] of this.#waits) {
      const [key = ''] = keysOf(slot.spec, slot.argv ?? [], NO_WRAPPERS) ?? [];
      const waiters = state.waiters(keyspaceOf(slot.db), key);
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
    const { slot, session, unserved } = wait;
    const argv = slot.argv ?? [];
    if (slot.isGone) {
      if (outcome === 'served') this.giveBack(slot, session, result);
    } else if (isPassedOver && !wait.isLeaving) session.requeue(slot);
    else if (outcome !== 'served')
      session.unblock(slot, outcome === 'replaced' ? REPLACED : unserved);
    else session.unblock(slot, this.#reply(session, slot, argv, result));
  }

  #reply(
    session: BlockedSession,
    { spec, db }: LoggedSlot,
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
  giveBack(slot: LoggedSlot, session: BlockedSession, result: unknown, revision?: number): boolean {
    const words = slot.spec.giveBack?.(slot.argv ?? [], result, revision);
    if (words === undefined) return false;
    const origin = { principal: MEMBER, db: slot.db, client: undefined };
    session.flow.cleanUp(encodeWords(this.#encoder, origin, words));
    return true;
  }
}
