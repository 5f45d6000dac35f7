// Turns keep a place in the queue for clients that poll a key. See docs/internals/bridge.md.
import { type ByteString, probe } from '@lockstep/model';
import type { AnyKeyspace, StateReader } from '../contract.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import type { BridgedLock, Spot } from './bindings.ts';
import {
  type Claim,
  type Contender,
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

/** A place remembers so many claimants, and has so many turns besides the shared one. */
export const POLLERS_MAX = 100;

/** The claimant of the shared turn, and of an attempt that names none. */
export const ANYONE = '';

/** A claimant that waits for a message has this part of its turn to answer. */
const WAKE_UP_PART = 1 / 4;

const claimOf = ({ place }: Spot, key: ByteString): Claim => ({ place, role: Role.Turn, key });

const keyOf = (spot: Spot, claimant: ByteString): ByteString =>
  ticketKey(spot.lock.name, claimOf(spot, claimant));

const turnOf = (reader: StateReader, spot: Spot, claimant: ByteString): Contender | undefined =>
  contenderOf(reader, spot.lock.name, claimOf(spot, claimant));

const hasOwnTurn = (reader: StateReader, spot: Spot, claimant: ByteString): boolean =>
  claimant !== ANYONE && reader.get(TICKETS, keyOf(spot, claimant)) !== undefined;

const isPolling = (reader: StateReader, spot: Spot, claimant: ByteString): boolean =>
  reader.get(POLLERS, keyOf(spot, claimant)) !== undefined;

/** The claimants of a place in TICKETS or POLLERS. */
function claimantsIn(reader: StateReader, keyspace: AnyKeyspace, spot: Spot): ByteString[] {
  const from = keyOf(spot, ANYONE);
  const to = ticketKey(spot.lock.name, { place: spot.place, role: Role.Waiter, key: '' });
  const claimants: ByteString[] = [];
  reader.range(keyspace, from, to, (key) => claimants.push(key.slice(from.length)) > 0);
  return claimants;
}

const hasRoom = (reader: StateReader, keyspace: AnyKeyspace, spot: Spot): boolean =>
  claimantsIn(reader, keyspace, spot).filter((one) => one !== ANYONE).length < POLLERS_MAX;

function remember(tx: MachineTransaction, spot: Spot, claimant: ByteString): void {
  const deadline = tx.time + tx.option(TURN_MS_OPTION);
  tx.put(POLLERS, keyOf(spot, claimant), true, { deadline });
}

/** After a refused attempt. Only a claimant that comes again gets a turn of its own. */
export function queueTurn(
  tx: MachineTransaction,
  spot: Spot,
  claimant: ByteString,
  mayBeRelease: boolean,
): void {
  // Without a turn the client is only refused, as it expects to be.
  if (tx.outOfSpace || headOf(tx, spot.lock.name) === undefined) return;
  if (claimant !== ANYONE) {
    const hasTurn = hasOwnTurn(tx, spot, claimant);
    const isRepeat = isPolling(tx, spot, claimant);
    if (hasTurn || isRepeat || hasRoom(tx, POLLERS, spot)) remember(tx, spot, claimant);
    if (hasTurn) return;
    if (isRepeat && !mayBeRelease && hasRoom(tx, TICKETS, spot)) {
      queueOwnTurn(tx, spot, claimant);
      return;
    }
  }
  remember(tx, spot, ANYONE);
  if (turnOf(tx, spot, ANYONE) !== undefined) return;
  enqueue(tx, spot.lock, claimOf(spot, ANYONE), tx.takeRevision(), claimant);
}

/** The claimant whose first attempt queued the shared turn keeps that ticket. */
function queueOwnTurn(tx: MachineTransaction, spot: Spot, claimant: ByteString): void {
  const shared = turnOf(tx, spot, ANYONE);
  if (shared?.owner !== claimant) {
    enqueue(tx, spot.lock, claimOf(spot, claimant), tx.takeRevision(), claimant);
    return;
  }
  const { ticket, deadline, ...entry } = shared;
  tx.put(QUEUE, queueKey(spot.lock.name, ticket), { ...entry, key: claimant }, { deadline });
  tx.delete(TICKETS, keyOf(spot, ANYONE));
  tx.put(TICKETS, keyOf(spot, claimant), ticket);
}

/** The turn at the head of the queue, if this claimant must leave it to another. */
export function reservedTurn(
  reader: StateReader,
  spot: Spot,
  claimant: ByteString,
): Contender | undefined {
  const head = headOf(reader, spot.lock.name);
  if (head?.role !== Role.Turn || head.place !== spot.place || head.isOpen) return undefined;
  if (head.key === (hasOwnTurn(reader, spot, claimant) ? claimant : ANYONE)) return undefined;
  const isNew = head.deadline - reader.time > (1 - WAKE_UP_PART) * reader.option(TURN_MS_OPTION);
  return isNew || isPolling(reader, spot, head.key) ? head : undefined;
}

/** The claimant has used `turn`, which has left the queue or become a record. */
export function turnTaken(
  tx: MachineTransaction,
  spot: Spot,
  turn: Contender,
  claimant: ByteString,
): void {
  // Through an open turn, a client without a turn of its own uses up the shared one.
  const isOwn = turn.place === spot.place && turn.key === claimant;
  if (turn.isOpen && !isOwn && !hasOwnTurn(tx, spot, claimant)) endTurn(tx, spot, ANYONE);
  if (claimant !== ANYONE) {
    endTurn(tx, spot, claimant);
    tx.delete(POLLERS, keyOf(spot, claimant));
  }
  if (turn.key === ANYONE || turn.isOpen) return;
  if (turn.key === claimant) probe('bridged turn taken by its claimant');
  else dropSilentTurns(tx, spot);
}

function endTurn(tx: MachineTransaction, spot: Spot, claimant: ByteString): void {
  const turn = turnOf(tx, spot, claimant);
  if (turn !== undefined) dequeue(tx, spot.lock, turn);
}

export function dropTurns(tx: MachineTransaction, lock: BridgedLock): void {
  for (const one of contendersOf(tx, lock.name)) if (one.role === Role.Turn) dequeue(tx, lock, one);
}

/**
 * The turn at the head has run out, and its row in QUEUE is gone. Slow pollers can miss one turn
 * after another, so if a turn follows, this one is opened to all of them first.
 */
export function turnMissed(tx: MachineTransaction, lock: BridgedLock, turn: Contender): void {
  const { ticket, deadline: _, ...entry } = turn;
  tx.delete(TICKETS, ticketKey(lock.name, turn));
  // Every key was free for a whole turn, and no client came.
  if (turn.isOpen) dropTurns(tx, lock);
  else dropSilentTurns(tx, { lock, place: turn.place });
  if (headOf(tx, lock.name)?.role !== Role.Turn) {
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

/** A turn was missed. Its beginning woke all claimants, so those that did not ask have gone. */
export function dropSilentTurns(tx: MachineTransaction, spot: Spot): void {
  for (const claimant of claimantsIn(tx, TICKETS, spot)) {
    if (!isPolling(tx, spot, claimant)) dequeue(tx, spot.lock, turnOf(tx, spot, claimant)!);
  }
}
