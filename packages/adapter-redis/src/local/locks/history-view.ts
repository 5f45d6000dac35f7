// LOCK HISTORY. Locks are read from the member's journal. The command also shows keys that merely
// have a TTL, whose values must not reach the journal: their latest changes are kept here. In a
// program that has no journal, so are those of locks.

import type { ByteString, Revision, Token, WallTimeMs } from '@lockstep/model';
import { countWork } from '@lockstep/model';
import type { LockJournal, RecordedLockEvent } from '@lockstep/replica';
import type { AppliedTransaction, ChangeEvent, StateReader } from '@lockstep/state-machine';
import { tenantsOf } from '@lockstep/tenants';
import { isClientLock, lockKey } from '../../state/locks/recognize.ts';
import { hasLockPrefix } from '../../state/locks/value-use.ts';
import { ownerOf, type RedisRecord } from '../../state/value.ts';
import { isShortened, keepsToken, newOwnerOf, takerOf, wasLock } from './change.ts';
import { lossOf, type Removal, type Rows } from './removal.ts';

type Counted = 'acquire' | 'extend' | 'release' | 'expire' | 'disconnect' | 'force';
type EventName = Counted | Removal | 'shorten' | 'flush' | 'gap';

export interface LockEvent {
  name: EventName;
  token: Token;
  owner: ByteString;
  wallMs: WallTimeMs;
  revision: Revision;
  /** Address of the client that acquired the lock. Null if a plain SET did. */
  client: ByteString | null;
}

interface Change extends LockEvent {
  key: ByteString;
  db: number;
  /** Each owner of a database has a history of its own. */
  tenant: number | undefined;
}

const EVENTS_MAX = 32;
const CHANGES_MAX = 32_768;
const BYTES_MAX = 4 * 1024 * 1024;
/** A record with a longer key or value is left out. */
const NAME_BYTES_MAX = 1024;

const NAMES: Readonly<Record<string, EventName>> = {
  granted: 'acquire',
  extended: 'extend',
  shortened: 'shorten',
  released: 'release',
  expired: 'expire',
  unlock: 'force',
};

function eventOf({ kind, token, owner, at, revision, address }: RecordedLockEvent): LockEvent {
  const word = typeof kind === 'string' ? kind : (kind.cause ?? kind.kind);
  return {
    name: NAMES[word] ?? (word as EventName),
    token,
    owner,
    wallMs: at,
    revision,
    client: address ?? null,
  };
}

const isHeld = ({ name }: LockEvent): boolean =>
  name === 'acquire' || name === 'extend' || name === 'shorten';

const tenantOf = (state: StateReader, db: number): number | undefined =>
  db === 0 ? undefined : tenantsOf(state).ownerOfDatabase(db);

export class LockHistory {
  readonly #rows: Rows;
  readonly #journal: LockJournal | undefined;
  /** A ring. Its objects are reused, because they live long enough to reach V8's old generation. */
  readonly #changes: Change[] = [];
  #first = 0;
  #end = 0;
  #bytes = 0;
  readonly #counts = new Map<EventName, { times: number }>();

  constructor(rows: Rows, journal: LockJournal | undefined) {
    this.#rows = rows;
    this.#journal = journal;
  }

  /** For INFO. A flush is left out: it is one event for thousands of locks. */
  get counts(): Map<Counted, { times: number }> {
    const {
      grants = 0,
      renewals = 0,
      releases = 0,
      expiries = 0,
      disconnects = 0,
      unlocks = 0,
    } = this.#journal?.counts ?? {};
    const total = (
      recorded: number,
      ...names: [Counted, ...EventName[]]
    ): [Counted, { times: number }] => [
      names[0],
      { times: names.reduce((sum, name) => sum + (this.#counts.get(name)?.times ?? 0), recorded) },
    ];
    return new Map([
      total(grants, 'acquire'),
      total(renewals, 'extend', 'shorten'),
      total(releases, 'release', 'delete', 'overwrite', 'rename'),
      total(expiries, 'expire'),
      total(disconnects, 'disconnect'),
      total(unlocks, 'force'),
    ]);
  }

  changed(
    db: number,
    event: ChangeEvent,
    transaction: AppliedTransaction,
    state: StateReader,
  ): void {
    const { keyspace, key, record, previous } = event;
    const after = ownerOf(record as RedisRecord | undefined);
    const before = ownerOf(previous as RedisRecord | undefined);
    if (after === undefined && before === undefined) return;
    if (key.length > NAME_BYTES_MAX || (after ?? before)!.length > NAME_BYTES_MAX) return;
    const hasJournal = this.#journal !== undefined;
    const wasRecorded = hasJournal && wasLock(event);
    const isRecorded =
      hasJournal &&
      record !== undefined &&
      (isClientLock(record as RedisRecord) ||
        state.lockNote(keyspace, key)?.token === record.token);
    const { wall } = transaction;
    if (keepsToken(event)) {
      if (wasRecorded || isRecorded) return;
      const owner = (after ?? before)!;
      const name = isShortened(this.#rows, event, owner, transaction) ? 'shorten' : 'extend';
      this.#add(state, db, key, name, previous!.token, owner, wall);
    } else if (!wasRecorded && before !== undefined && (after === undefined || wasLock(event))) {
      // The condition leaves out an overwritten cache key, which is not the loss of a lock.
      const loss = lossOf(this.#rows, transaction, event, before);
      this.#add(state, db, key, loss === 'unlock' ? 'force' : loss, previous!.token, before, wall);
    }
    const owner = isRecorded ? undefined : newOwnerOf(event);
    if (owner === undefined) return;
    this.#add(state, db, key, 'acquire', record!.token, owner, wall).client =
      takerOf(state, event)?.address ?? null;
  }

  cleared(db: number, wallMs: WallTimeMs, state?: StateReader): void {
    this.#add(state, db, '', 'flush', 0, '', wallMs);
  }

  /** Reads a lock's past from disk. `done` gets the last argument of `of`. */
  read(
    db: number,
    key: ByteString,
    isCancelled: () => boolean,
    done: (recorded?: () => readonly RecordedLockEvent[]) => void,
  ): void {
    if (this.#journal === undefined) done();
    else this.#journal.read(lockKey(db, key), EVENTS_MAX, isCancelled, done);
  }

  /** Newest first. */
  of(
    state: StateReader,
    db: number,
    key: ByteString,
    recorded = (): readonly RecordedLockEvent[] =>
      this.#journal?.newest(lockKey(db, key), EVENTS_MAX) ?? [],
  ): readonly LockEvent[] {
    const all = [...this.#changesOf(state, db, key), ...recorded().map(eventOf)].reverse();
    const events: LockEvent[] = [];
    for (const event of all.sort((a, b) => a.revision - b.revision)) {
      const last = events.at(-1);
      if (event.name === 'flush' && event.token === 0) {
        const isEnded = last && isHeld(last) && ('db' in last || last.revision < event.revision);
        if (isEnded) events.push({ ...last, name: 'flush', wallMs: event.wallMs });
        continue;
      }
      // Consecutive extensions collapse into the latest one.
      if (event.name === 'extend' && last?.name === 'extend') events.pop();
      const inherits =
        event.name !== 'acquire' && event.client === null && last?.token === event.token;
      events.push(inherits ? { ...event, client: last.client } : event);
    }
    return events.slice(-EVENTS_MAX).reverse();
  }

  /** Newest first, and no more than a reply needs. */
  #changesOf(state: StateReader, db: number, key: ByteString): LockEvent[] {
    const tenant = tenantOf(state, db);
    countWork((this.#end - this.#first) / 4);
    const found: LockEvent[] = [];
    for (let at = this.#end - 1; at >= this.#first && found.length < 2 * EVENTS_MAX; at--) {
      const one = this.#changes[at % CHANGES_MAX]!;
      if (one.db !== db || (one.name !== 'flush' && (one.key !== key || one.tenant !== tenant)))
        continue;
      const isRepeated = one.name === found.at(-1)?.name;
      if (isRepeated && one.name === 'flush') found.pop();
      if (!isRepeated || one.name !== 'extend') found.push(one);
    }
    const conceal = hasLockPrefix(state, key) ? undefined : this.#journal?.conceal;
    return conceal ? found.map((one) => ({ ...one, owner: conceal(one.owner) })) : found;
  }

  #add(
    state: StateReader | undefined,
    db: number,
    key: ByteString,
    name: EventName,
    token: Token,
    owner: ByteString,
    wallMs: WallTimeMs,
  ): Change {
    const count = this.#counts.get(name);
    if (count === undefined) this.#counts.set(name, { times: 1 });
    else count.times++;
    this.#bytes += key.length + owner.length;
    while (
      this.#end - this.#first === CHANGES_MAX ||
      (this.#bytes > BYTES_MAX && this.#first < this.#end)
    ) {
      const oldest = this.#changes[this.#first++ % CHANGES_MAX]!;
      this.#bytes -= oldest.key.length + oldest.owner.length;
      oldest.key = '';
      oldest.owner = '';
    }
    const revision = (state ?? this.#changes[(this.#end - 1) % CHANGES_MAX])?.revision ?? 0;
    const slot = this.#end++ % CHANGES_MAX;
    const change = this.#changes[slot] ?? ({} as Change);
    this.#changes[slot] = change;
    change.name = name;
    change.token = token;
    change.owner = owner;
    change.wallMs = wallMs;
    change.revision = revision;
    change.client = null;
    change.key = key;
    change.db = db;
    change.tenant = state && tenantOf(state, db);
    return change;
  }
}
