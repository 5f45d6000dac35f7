import { type ByteString, invariant, SINCE, type Token } from '@lockstep/model';
import type { ClusterOption, KeyPlace, PlaceKind } from '../contract.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import type { BridgedLock } from './bindings.ts';
import {
  type BridgeContender,
  belongsTo,
  type ContenderId,
  contendersOf,
  headOf,
  QUEUE,
  type QueueEntry,
  queueKey,
  Role,
  TICKETS,
  ticketKey,
} from './queue.ts';

export const TURN_MS_OPTION: ClusterOption<number> = {
  name: 'bridge-turn-ms',
  default: 1000,
  doc: 'How long a bridged lock waits for a polling client whose turn has come.',
  since: SINCE.bridges,
  min: 10,
  max: 600_000,
};

/** Owners are cut to this length in the queue and in mirrors. */
export const BRIDGED_OWNER_BYTES_MAX = 200;

export function kindOf(tx: MachineTransaction, lock: BridgedLock, place: number): PlaceKind {
  const kind = tx.registry.placeKind(lock.places[place]!.keyspace);
  invariant(kind !== undefined, 'a lock is bound to a keyspace without places');
  return kind;
}

export function mirroredOwner(
  tx: MachineTransaction,
  lock: BridgedLock,
  entry: QueueEntry,
): ByteString {
  const who = entry.role === Role.Turn ? 'turn' : entry.owner;
  return `${kindOf(tx, lock, entry.place).name} ${who}`;
}

/** Adds a contender and its mirrors. Returns false if it cannot be last or a mirror fails. */
export function enqueue(
  tx: MachineTransaction,
  lock: BridgedLock,
  claim: ContenderId,
  ticket: Token,
  owner: ByteString,
): boolean {
  if (contendersOf(tx, lock.name, 1, ticket).length > 0) return false;
  const mirrors: ByteString[] = [];
  const entry = { ...claim, owner: shortened(owner), since: tx.time, mirrors };
  for (const [place, { location }] of lock.places.entries()) {
    const kind = kindOf(tx, lock, place);
    const ownKey = place === claim.place ? claim.key : undefined;
    const mirror =
      kind.form === 'queue' && kind.isLocation(location)
        ? kind.addMirror(tx, location, { ticket, owner: mirroredOwner(tx, lock, entry), ownKey })
        : '';
    if (mirror === undefined) {
      removeMirrors(tx, lock, mirrors);
      return false;
    }
    mirrors.push(mirror);
  }
  tx.put(QUEUE, queueKey(lock.name, ticket), entry);
  tx.put(TICKETS, ticketKey(lock.name, claim), ticket);
  return true;
}

export const shortened = (owner: ByteString): ByteString => owner.slice(0, BRIDGED_OWNER_BYTES_MAX);

function removeMirrors(
  tx: MachineTransaction,
  lock: BridgedLock,
  mirrors: readonly ByteString[],
): void {
  for (const [place, key] of mirrors.entries()) {
    if (key !== '') kindOf(tx, lock, place).remove(tx, key);
  }
}

export function dequeue(
  tx: MachineTransaction,
  lock: BridgedLock,
  contender: BridgeContender,
): void {
  removeMirrors(tx, lock, contender.mirrors);
  tx.delete(QUEUE, queueKey(lock.name, contender.ticket));
  tx.delete(TICKETS, ticketKey(lock.name, contender));
}

/** A record takes over the ticket and the mirrors of the head. */
export function takeOver(
  tx: MachineTransaction,
  { name }: BridgedLock,
  head: BridgeContender,
  record: ContenderId,
  owner: ByteString,
): void {
  invariant(record.role === Role.Record, 'only a record takes over the head of a queue');
  const { since, mirrors, ticket } = head;
  const entry = { ...record, owner: shortened(owner), since, mirrors };
  tx.delete(TICKETS, ticketKey(name, head));
  tx.put(QUEUE, queueKey(name, ticket), entry, { deadline: 0 });
  tx.put(TICKETS, ticketKey(name, entry), ticket);
}

/** Updates each single-key place to show the head of the queue. */
export function mirrorHead(tx: MachineTransaction, lock: BridgedLock): void {
  const head = headOf(tx, lock.name);
  for (const [place, { location: key }] of lock.places.entries()) {
    const kind = kindOf(tx, lock, place);
    if (kind.form !== 'key' || !kind.isLocation(key)) continue;
    const isOwn = head !== undefined && belongsTo(head, place);
    if (isOwn && head.role === Role.Record) continue;
    // Only the head can have a record of its own here, so any other record is a mirror.
    const shown = tx.get(kind.keyspace, key);
    if (!isOwn && shown?.token === head?.ticket) continue;
    if (shown !== undefined) kind.remove(tx, key);
    if (head === undefined) continue;
    if (!isOwn) kind.putMirror(tx, key, mirroredOwner(tx, lock, head));
    else if (head.role === Role.Waiter) tx.touchKey(tx.store.table(kind.keyspace), key);
    else if (head.deadline === 0) beginTurn(tx, lock, kind, head);
  }
}

function beginTurn(
  tx: MachineTransaction,
  lock: BridgedLock,
  kind: KeyPlace,
  { ticket, place, key: claimant }: BridgeContender,
): void {
  const key = queueKey(lock.name, ticket);
  const deadline = tx.time + tx.option(TURN_MS_OPTION);
  tx.put(QUEUE, key, tx.get(QUEUE, key)!.value, { deadline });
  kind.turnBegins?.(tx, lock.places[place]!.location, deadline, claimant !== '');
}
