// Begins and ends joint holds, inside the transactions that grant and free their locks.
import { type ByteString, NO_LEASE } from '@lockstep/model';
import type { AnyKeyspace, JointClaim, KeyPlace } from '../contract.ts';
import type { KeyspaceTable } from '../records/keyspace.ts';
import type { JointPart } from '../transaction/parts.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { planAt, queuePlaceOf } from './plan.ts';
import { placeKindOf, TIES, tieKey } from './ties.ts';

/** The name under which a lock's end is emitted, if its record in the queue ended first. */
export const JOINT_ENDED = 'joint-ended';

export class JointWrites implements JointPart {
  readonly #tx: MachineTransaction;
  readonly #ties: KeyspaceTable;
  /** How many of the transaction's events were checked. */
  #seen = 0;

  constructor(tx: MachineTransaction) {
    this.#tx = tx;
    this.#ties = tx.store.table(TIES);
  }

  get isBehind(): boolean {
    return this.#ties.generation.slots.size > 0 && this.#seen < this.#tx.events.length;
  }

  begin(): void {
    this.#seen = 0;
  }

  isPossible(keyspace: AnyKeyspace, name: ByteString, { key, lease }: JointClaim): boolean {
    const tx = this.#tx;
    if (lease !== NO_LEASE && tx.lease(lease) === undefined) return false;
    const place = placeKindOf(tx, keyspace.id) as KeyPlace;
    const plan = planAt(tx, place, queuePlaceOf(tx)!, name, key ? 'queue' : 'key');
    return plan.kind === 'joint' && !plan.mustPoll;
  }

  enqueue(keyspace: AnyKeyspace, name: ByteString, claim: JointClaim): void {
    const tx = this.#tx;
    this.settle();
    // Two contenders with one token would not wait for each other.
    const isTokenUsed = tx.events.some(
      (one) => one.kind === 'change' && one.record?.token === tx.taken && one.key.startsWith(name),
    );
    if (isTokenUsed) tx.anotherRevision();
    const queue = queuePlaceOf(tx)!;
    const key = queue.joint!.enqueue(tx, name, claim);
    tx.put(TIES, tieKey(keyspace.id, name), { keyspace: queue.keyspace.id, key });
    tx.put(TIES, tieKey(queue.keyspace.id, key), { keyspace: keyspace.id, key: name });
  }

  settle(): void {
    const tx = this.#tx;
    for (; this.#seen < tx.events.length; this.#seen++) {
      const event = tx.events[this.#seen]!;
      if (event.kind === 'clear') this.#endAllIn(event.keyspace);
      if (event.kind !== 'change' || event.previous === undefined) continue;
      if (event.record?.token === event.previous.token) continue;
      this.#end(tieKey(event.keyspace.id, event.key));
    }
  }

  #endAllIn({ id }: AnyKeyspace): void {
    const lost: ByteString[] = [];
    // `;` is the byte after the colon.
    this.#tx.range(TIES, tieKey(id, ''), `${id};`, (key) => void lost.push(key));
    for (const key of lost) this.#end(key);
  }

  /** Removes the other record, if the record with this `tieKey` was part of a hold. */
  #end(lost: ByteString): void {
    const tx = this.#tx;
    const other = tx.delete(TIES, lost)?.value;
    if (other === undefined) return;
    const { keyspace, key } = other;
    tx.delete(TIES, tieKey(keyspace, key));
    const kind = placeKindOf(tx, keyspace);
    const delays = kind.form === 'key' ? kind.delays : undefined;
    const isExpiry = tx.origin === 0;
    const delayMs = isExpiry ? delays?.ruleMs(tx, key) : 0;
    if (kind.form === 'key') tx.emit(JOINT_ENDED, key);
    if (delayMs) delays!.close(tx, key, delayMs);
    else kind.remove(tx, key);
  }
}
