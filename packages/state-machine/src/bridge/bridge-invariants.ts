import { type ByteString, invariant } from '@lockstep/model';
import type { PlaceKind, StateReader } from '../contract.ts';
import { bridgedLock } from './bindings.ts';
import { belongsTo, contendersOf, Role, TICKETS, ticketKey } from './queue.ts';

/** A contender is checked while it is among the first, so a long queue costs no more. */
const CONTENDERS_CHECKED = 8;

/** What holds for the queue of every bridged lock between two transactions. */
export function checkBridgedLock(
  state: StateReader,
  name: ByteString,
  kindAt: (keyspace: number) => PlaceKind | undefined,
): void {
  const holds = (condition: unknown, rule: string): void =>
    invariant(condition, () => `bridged lock ${JSON.stringify(name)} breaks the rule that ${rule}`);
  const contenders = contendersOf(state, name, CONTENDERS_CHECKED);
  const [head] = contenders;
  if (head === undefined) return;
  const lock = bridgedLock(state, name);
  holds(lock, 'only a bound name has a queue');
  const places = lock!.places.map(({ keyspace, location }) => ({
    kind: kindAt(keyspace)!,
    location,
  }));
  for (const one of contenders) {
    const { kind, location } = places[one.place]!;
    holds(state.get(TICKETS, ticketKey(name, one))?.value === one.ticket, 'tickets are indexed');
    holds(one.ticket <= state.revision, 'the next ticket is above all others');
    holds(
      one.deadline > 0 === (one === head && one.role === Role.Turn),
      'exactly the turn at the head expires',
    );
    if (one.role === Role.Waiter) {
      holds(state.lockWaiter(kind.keyspace, location, one.key), 'a queued waiter still waits');
    } else if (one.role === Role.Record) {
      holds(state.get(kind.keyspace, one.key), 'a contender leaves with its record');
      holds(one === head || kind.form === 'queue', 'only the head owns a single key');
    }
  }
  for (const [place, { kind, location }] of places.entries()) {
    if (kind.form !== 'key' || !kind.isLocation(location) || belongsTo(head, place)) continue;
    holds(state.get(kind.keyspace, location)?.token === head.ticket, 'other keys show the head');
  }
}
