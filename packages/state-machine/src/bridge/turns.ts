// Turns keep a position in the queue for clients that poll a key. See docs/internals/bridge.md.
import { type ByteString, probe } from '@lockstep/model';
import type { AnyKeyspace, StateReader } from '../contract.ts';
import { savesSpace } from '../store/tight-space.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import type { BridgedLock, LockPlace } from './bindings.ts';
import {
  type BridgeContender,
  type ContenderId,
  contenderOf,
  contendersOf,
  headOf,
  POLLERS,
  QUEUE,
  queueKey,
  Role,
  TICKETS,
  ticketKey,
} from './queue.ts';
import { dequeue, enqueue, kindOf, TURN_MS_OPTION } from './queue-writes.ts';

/** Limit on a place's remembered claimants, and on its turns besides the shared one. */
export const POLLERS_MAX = 100;

/** The claimant of the shared turn, and of an attempt that names none. */
export const ANYONE = '';

/** For this fraction of its turn, a sleeping claimant keeps its reservation without polling. */
const WAKE_UP_PART = 1 / 4;

const turnId = ({ place }: LockPlace, key: ByteString): ContenderId => ({
  place,
  role: Role.Turn,
  key,
});

const keyOf = (lockPlace: LockPlace, claimant: ByteString): ByteString =>
  ticketKey(lockPlace.lock.name, turnId(lockPlace, claimant));

const turnOf = (
  reader: StateReader,
  lockPlace: LockPlace,
  claimant: ByteString,
): BridgeContender | undefined =>
  contenderOf(reader, lockPlace.lock.name, turnId(lockPlace, claimant));

const hasOwnTurn = (reader: StateReader, lockPlace: LockPlace, claimant: ByteString): boolean =>
  claimant !== ANYONE && reader.get(TICKETS, keyOf(lockPlace, claimant)) !== undefined;

const isPolling = (reader: StateReader, lockPlace: LockPlace, claimant: ByteString): boolean =>
  reader.get(POLLERS, keyOf(lockPlace, claimant)) !== undefined;

/** The claimants of a place in TICKETS or POLLERS. */
function claimantsIn(
  reader: StateReader,
  keyspace: AnyKeyspace,
  lockPlace: LockPlace,
): ByteString[] {
  const from = keyOf(lockPlace, ANYONE);
  const to = ticketKey(lockPlace.lock.name, { place: lockPlace.place, role: Role.Waiter, key: '' });
  const claimants: ByteString[] = [];
  reader.range(keyspace, from, to, (key) => claimants.push(key.slice(from.length)) > 0);
  return claimants;
}

const hasRoom = (reader: StateReader, keyspace: AnyKeyspace, lockPlace: LockPlace): boolean =>
  claimantsIn(reader, keyspace, lockPlace).filter((one) => one !== ANYONE).length < POLLERS_MAX;

function notePoll(tx: MachineTransaction, lockPlace: LockPlace, claimant: ByteString): void {
  const deadline = tx.time + tx.option(TURN_MS_OPTION);
  tx.put(POLLERS, keyOf(lockPlace, claimant), true, { deadline });
}

/** Queues a turn after a refused attempt. Only a claimant that retries gets its own turn. */
export function queueTurn(
  tx: MachineTransaction,
  lockPlace: LockPlace,
  claimant: ByteString,
  mayBeRelease: boolean,
): void {
  // Skipping the turn is safe: the client is refused either way.
  if (savesSpace(tx.store) || headOf(tx, lockPlace.lock.name) === undefined) return;
  if (claimant !== ANYONE) {
    const hasTurn = hasOwnTurn(tx, lockPlace, claimant);
    const isRepeat = isPolling(tx, lockPlace, claimant);
    if (hasTurn || isRepeat || hasRoom(tx, POLLERS, lockPlace)) notePoll(tx, lockPlace, claimant);
    if (hasTurn) return;
    if (isRepeat && !mayBeRelease && hasRoom(tx, TICKETS, lockPlace)) {
      queueOwnTurn(tx, lockPlace, claimant);
      return;
    }
  }
  notePoll(tx, lockPlace, ANYONE);
  if (turnOf(tx, lockPlace, ANYONE) !== undefined) return;
  enqueue(tx, lockPlace.lock, turnId(lockPlace, ANYONE), tx.takeRevision(), claimant);
}

/** The claimant whose first attempt queued the shared turn keeps that ticket. */
function queueOwnTurn(tx: MachineTransaction, lockPlace: LockPlace, claimant: ByteString): void {
  const shared = turnOf(tx, lockPlace, ANYONE);
  if (shared?.owner !== claimant) {
    enqueue(tx, lockPlace.lock, turnId(lockPlace, claimant), tx.takeRevision(), claimant);
    return;
  }
  const { ticket, deadline, ...entry } = shared;
  tx.put(QUEUE, queueKey(lockPlace.lock.name, ticket), { ...entry, key: claimant }, { deadline });
  tx.delete(TICKETS, keyOf(lockPlace, ANYONE));
  tx.put(TICKETS, keyOf(lockPlace, claimant), ticket);
}

/** The turn at the head of the queue, if this claimant must leave it to another. */
export function reservedTurn(
  reader: StateReader,
  lockPlace: LockPlace,
  claimant: ByteString,
): BridgeContender | undefined {
  const head = headOf(reader, lockPlace.lock.name);
  if (head?.role !== Role.Turn || head.place !== lockPlace.place || head.isOpen) return undefined;
  if (head.key === (hasOwnTurn(reader, lockPlace, claimant) ? claimant : ANYONE)) return undefined;
  const isNew = head.deadline - reader.time > (1 - WAKE_UP_PART) * reader.option(TURN_MS_OPTION);
  return isNew || isPolling(reader, lockPlace, head.key) ? head : undefined;
}

/** The claimant has used `turn`, which has left the queue or become a record. */
export function turnTaken(
  tx: MachineTransaction,
  lockPlace: LockPlace,
  turn: BridgeContender,
  claimant: ByteString,
): void {
  // Through an open turn, a client without a turn of its own uses up the shared one.
  const isOwn = turn.place === lockPlace.place && turn.key === claimant;
  if (turn.isOpen && !isOwn && !hasOwnTurn(tx, lockPlace, claimant)) endTurn(tx, lockPlace, ANYONE);
  if (claimant !== ANYONE) {
    endTurn(tx, lockPlace, claimant);
    tx.delete(POLLERS, keyOf(lockPlace, claimant));
  }
  if (turn.key === ANYONE || turn.isOpen) return;
  if (turn.key === claimant) probe('bridged turn taken by its claimant');
  else dropSilentTurns(tx, lockPlace);
}

function endTurn(tx: MachineTransaction, lockPlace: LockPlace, claimant: ByteString): void {
  const turn = turnOf(tx, lockPlace, claimant);
  if (turn !== undefined) dequeue(tx, lockPlace.lock, turn);
}

export function dropTurns(tx: MachineTransaction, lock: BridgedLock): void {
  for (const one of contendersOf(tx, lock.name)) if (one.role === Role.Turn) dequeue(tx, lock, one);
}

/** The first contender, apart from waiters that would be passed over. */
function nextInLine(tx: MachineTransaction, lock: BridgedLock): BridgeContender | undefined {
  let next = headOf(tx, lock.name);
  while (next?.role === Role.Waiter && tx.unreachable !== undefined) {
    const { keyspace } = kindOf(tx, lock, next.place);
    const waiter = tx.lockWaiter(keyspace, lock.places[next.place]!.location, next.key);
    if (waiter === undefined || !tx.unreachable.includes(waiter.origin)) break;
    [next] = contendersOf(tx, lock.name, 1, next.ticket + 1);
  }
  return next;
}

/**
 * The turn at the head has expired, and its row in QUEUE is gone. Slow pollers can miss one turn
 * after another, so if a turn follows, this one is opened to all of them first.
 */
export function turnMissed(tx: MachineTransaction, lock: BridgedLock, turn: BridgeContender): void {
  const { ticket, deadline: _, ...entry } = turn;
  tx.delete(TICKETS, ticketKey(lock.name, turn));
  // Every key was free for a whole turn, and no client came.
  if (turn.isOpen) dropTurns(tx, lock);
  else dropSilentTurns(tx, { lock, place: turn.place });
  if (nextInLine(tx, lock)?.role !== Role.Turn) {
    dequeue(tx, lock, turn);
    return;
  }
  probe('bridged turn opened');
  const deadline = tx.time + tx.option(TURN_MS_OPTION);
  tx.put(QUEUE, queueKey(lock.name, ticket), { ...entry, isOpen: true }, { deadline });
  tx.put(TICKETS, ticketKey(lock.name, turn), ticket);
  for (const [place, { location }] of lock.places.entries()) {
    const kind = kindOf(tx, lock, place);
    if (kind.form === 'key') kind.turnBegins?.(tx, location, deadline, true);
  }
}

/** The start of a missed turn woke all claimants, so those that have not polled are gone. */
export function dropSilentTurns(tx: MachineTransaction, lockPlace: LockPlace): void {
  for (const claimant of claimantsIn(tx, TICKETS, lockPlace)) {
    if (!isPolling(tx, lockPlace, claimant))
      dequeue(tx, lockPlace.lock, turnOf(tx, lockPlace, claimant)!);
  }
}
