import {
  type ByteString,
  type ClusterTimeMs,
  distinctNames,
  InvariantError,
  invariant,
  NameMap,
  probe,
  SINCE,
} from '@lockstep/model';
import { type AnyKeyspace, WAITER_CANCELLED } from '../contract.ts';
import type { KeyspaceTable } from '../records/keyspace.ts';
import { WaiterRow } from '../records/wait-queue.ts';
import type { WaiterPart } from '../transaction/parts.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';

/** Each key is its own item. Most transactions change one key of one table. */
type TouchedKeys = readonly { readonly table: KeyspaceTable; readonly keys: NameMap<ByteString> }[];

const NO_KEYS: TouchedKeys = [];

function keysIn(touched: TouchedKeys, wanted: KeyspaceTable): NameMap<ByteString> | undefined {
  for (const { table, keys } of touched) if (table === wanted) return keys;
  return undefined;
}

export class WaiterWrites implements WaiterPart {
  readonly #tx: MachineTransaction;
  #touched: TouchedKeys = NO_KEYS;

  constructor(tx: MachineTransaction) {
    this.#tx = tx;
  }

  /** Takes ownership of `args`. */
  enqueue(
    kind: string,
    keyspace: AnyKeyspace,
    keys: readonly ByteString[],
    deadline: ClusterTimeMs,
    args: Uint8Array,
  ): WaiterRow {
    const tx = this.#tx;
    const { store } = tx;
    tx.writing();
    tx.registry.waiterKind(kind);
    const waiter = new WaiterRow(store.table(keyspace), {
      id: ++store.meta.lastWaiter,
      kind,
      keys: distinctNames(keys),
      origin: tx.origin,
      incarnation: tx.incarnation,
      request: tx.sequence,
      deadline,
      since: store.meta.time,
      args,
    });
    store.queues.add(waiter);
    store.setWaiterDeadline(waiter, deadline);
    tx.touchRow(waiter);
    tx.undoWith(() => {
      store.queues.remove(waiter);
      store.setWaiterDeadline(waiter, 0);
      store.meta.lastWaiter--;
    });
    tx.bridge.waiterChanged(waiter);
    return waiter;
  }

  /** Does not serve the queue again, since a replacement cannot make a waiter servable. */
  replace(id: number, deadline: ClusterTimeMs, args: Uint8Array): WaiterRow {
    const tx = this.#tx;
    const { store, origin, incarnation, sequence: request } = tx;
    const former = store.queues.byId.get(id);
    invariant(former !== undefined, () => `unknown waiter ${id} is replaced`);
    tx.writing();
    const fields = { ...former, origin, incarnation, request, deadline, args };
    const waiter = new WaiterRow(former.space, fields);
    this.#exchange(former, waiter);
    tx.tell({ kind: 'waiter', waiter: former, outcome: 'replaced', result: undefined });
    return waiter;
  }

  #exchange(former: WaiterRow, waiter: WaiterRow): void {
    const tx = this.#tx;
    const { store } = tx;
    const exchange = (from: WaiterRow, to: WaiterRow) => {
      store.queues.exchange(from, to);
      store.setWaiterDeadline(from, 0);
      store.setWaiterDeadline(to, to.deadline);
      from.removed = true;
      to.removed = false;
    };
    exchange(former, waiter);
    // Both rows have the same checkpoint key, so the one that stays must be written last.
    tx.touchRow(former);
    tx.touchRow(waiter);
    tx.undoWith(() => exchange(waiter, former));
  }

  remove(
    waiter: WaiterRow,
    outcome: 'served' | 'timed-out' | 'cancelled',
    result: unknown,
    isPassedOver = false,
  ): void {
    const tx = this.#tx;
    tx.writing();
    // An owner keeps its position while any of its requests waits.
    const heir = outcome === 'served' ? undefined : this.#repeatOf(waiter, waiter.id);
    this.#drop(heir ?? waiter);
    if (heir !== undefined) {
      const { id, since } = waiter;
      this.#exchange(waiter, new WaiterRow(heir.space, { ...heir, id, since }));
    }
    const event = { kind: 'waiter', waiter, outcome, result } as const;
    tx.tell(isPassedOver ? { ...event, isPassedOver } : event);
    tx.bridge.waiterChanged(waiter);
    // This waiter may have been all that blocked the next one, so serve its queues again.
    if (tx.registry.waiterKind(waiter.kind).strict === true) {
      for (const key of waiter.keys) this.touch(waiter.space, key);
    }
  }

  #drop(waiter: WaiterRow): void {
    const tx = this.#tx;
    const { store } = tx;
    store.queues.remove(waiter);
    store.setWaiterDeadline(waiter, 0);
    waiter.removed = true;
    tx.touchRow(waiter);
    tx.undoWith(() => {
      waiter.removed = false;
      store.queues.restore(waiter);
      store.setWaiterDeadline(waiter, waiter.deadline);
    });
  }

  /** The oldest request of the same owner for the same lock, with an id above `after`. */
  #repeatOf({ claimant, space, keys }: WaiterRow, after: number): WaiterRow | undefined {
    if (claimant === undefined || this.#tx.featureLevel < SINCE.lockLifetimes) return undefined;
    return space.queues.get(keys[0]!)?.oldestOf(claimant, after);
  }

  expire(waiter: WaiterRow): void {
    probe('waiter expired');
    this.remove(waiter, 'timed-out', undefined);
  }

  /** Schedules a changed key's queue to be served at the end of the transaction. */
  touch(table: KeyspaceTable, key: ByteString): void {
    if (!table.queues.has(key)) return;
    const keys = keysIn(this.#touched, table)?.set(key, key);
    if (keys !== undefined) return;
    const added = { table, keys: new NameMap<ByteString>().set(key, key) };
    this.#touched = this.#touched.concat(added);
  }

  forget(): void {
    this.#touched = NO_KEYS;
  }

  /**
   * Serves the queues of changed keys, oldest waiter first. It repeats until no key changes,
   * because serving one waiter may write what another waits for.
   */
  serve(): void {
    while (this.#touched.length > 0) {
      const touched = this.#touched;
      this.#touched = NO_KEYS;
      for (const waiter of this.#candidates(touched)) this.#offer(waiter, touched);
    }
  }

  /**
   * The waiters of the touched keys, each once, oldest first. If a queue has only one strict kind,
   * only its head is a candidate. Serving the head touches the key, so the next round tries the
   * next waiter. Passing a lock on therefore costs the same for any queue length.
   */
  #candidates(touched: TouchedKeys): WaiterRow[] {
    const { registry } = this.#tx;
    let found: WaiterRow[] | undefined;
    for (const { table, keys } of touched) {
      for (const key of keys.values()) {
        const queue = table.queues.get(key);
        if (queue === undefined) continue;
        const { onlyKind } = queue;
        const isStrict = onlyKind !== undefined && registry.waiterKind(onlyKind).strict === true;
        const waiters = isStrict ? [queue.head!] : [...queue.values()];
        if (found === undefined) found = waiters;
        else for (const waiter of waiters) found.push(waiter);
      }
    }
    if (found === undefined || found.length === 1) return found ?? [];
    return [...new Set(found)].sort((x, y) => x.id - y.id);
  }

  #offer(waiter: WaiterRow, touched: TouchedKeys): void {
    const tx = this.#tx;
    if (waiter.removed) return;
    const kind = tx.registry.waiterKind(waiter.kind);
    if (kind.strict === true && !isAhead(waiter, touched)) return;
    const changed = keysIn(touched, waiter.space)!;
    // The owner's other requests are served with it, wherever they are in the queue.
    let next: WaiterRow | undefined = waiter;
    while (next !== undefined && this.#ask(next, changed)) next = this.#repeatOf(waiter, 0);
  }

  /** False when the waiter stays queued. */
  #ask(waiter: WaiterRow, changed: NameMap<ByteString>): boolean {
    const tx = this.#tx;
    const kind = tx.registry.waiterKind(waiter.kind);
    if (kind.strict === true && tx.unreachable?.includes(waiter.origin)) {
      probe('waiter of an unreachable member passed over');
      this.remove(waiter, 'cancelled', undefined, true);
      return true;
    }
    const result = kind.serve(tx, waiter, changed);
    if (result === undefined) return false;
    if (waiter.removed) throw new InvariantError(`waiter ${waiter.id} removed itself`);
    const cancelled = result === WAITER_CANCELLED;
    this.remove(waiter, cancelled ? 'cancelled' : 'served', cancelled ? undefined : result);
    return true;
  }
}

/** Whether the waiter is the first of its kind in the queue of one of its touched keys. */
function isAhead(waiter: WaiterRow, touched: TouchedKeys): boolean {
  const keys = keysIn(touched, waiter.space);
  for (const key of waiter.keys) {
    if (keys?.has(key) !== true) continue;
    for (const other of waiter.space.queues.get(key)!.values()) {
      if (other === waiter) return true;
      if (other.kind === waiter.kind) break;
    }
  }
  return false;
}
