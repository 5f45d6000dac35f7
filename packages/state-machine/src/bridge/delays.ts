// A bridged lock can stay closed after its holder was lost. See docs/internals/bridge.md.
import { type ByteString, probe } from '@lockstep/model';
import type { KeyPlace, PlaceKind, StateReader } from '../contract.ts';
import { isClosed } from '../lock/closed-lock.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import type { BridgedLock } from './bindings.ts';
import { type BridgeContender, Role } from './queue.ts';
import { kindOf, mirroredOwner, takeOver } from './queue-writes.ts';

/** How long a lock stays closed, and the place that holds the closed record. */
export interface Delay {
  readonly place: number;
  readonly ms: number;
}

/** Whether the record at a place keeps the lock closed after its holder was lost. */
export function isClosedAt(reader: StateReader, kind: PlaceKind, key: ByteString): boolean {
  const record = reader.get(kind.keyspace, key);
  if (record === undefined || kind.form !== 'key') return false;
  return kind.isDelay?.(record) ?? isClosed(reader, kind.keyspace, key);
}

/** The longest delay that a rule of any place asks for, if that is more than `leftMs`. */
export function delayByRule(
  tx: MachineTransaction,
  lock: BridgedLock,
  leftMs: number,
): Delay | undefined {
  let longest: Delay | undefined;
  for (const [place, { location }] of lock.places.entries()) {
    const kind = kindOf(tx, lock, place);
    const ms = kind.form === 'key' ? (kind.delays?.ruleMs(tx, location) ?? 0) : 0;
    if (ms > (longest?.ms ?? leftMs)) longest = { place, ms };
  }
  return longest;
}

/** A closed record takes over the ticket and the mirrors of the head, whose record is gone. */
export function closeHead(
  tx: MachineTransaction,
  lock: BridgedLock,
  head: BridgeContender,
  { place, ms }: Delay,
): void {
  probe('bridged lock closed');
  const own = kindOf(tx, lock, head.place);
  const owner = mirroredOwner(tx, lock, head);
  const mirrors = [...head.mirrors];
  // Without a mirror, the next client at the holder's place would think that it is first.
  if (own.form === 'queue' && head.role === Role.Record && mirrors[head.place] === '') {
    const lost = { ticket: head.ticket, owner, ownKey: head.key, isLost: true };
    mirrors[head.place] = own.addMirror(tx, lock.places[head.place]!.location, lost) ?? '';
  }
  if (own.form === 'queue') own.holderLost?.(tx, lock.places[head.place]!.location);
  const key = lock.places[place]!.location;
  (kindOf(tx, lock, place) as KeyPlace).delays!.close(tx, key, ms);
  takeOver(tx, lock, { ...head, mirrors }, { place, role: Role.Record, key }, owner);
}
