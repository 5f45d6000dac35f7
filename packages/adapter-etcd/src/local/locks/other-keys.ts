// etcd's recipes wait for every older key under `NAME/`, also for plain data and nested locks.
// This index has those other keys, for each lock that `LockQueues` follows.
import { type ByteString, NameMap } from '@lockstep/model';
import { isTied, type StateView } from '@lockstep/state-machine';
import { ETCD, type EtcdRecord } from '../../state/keyspace.ts';
import { isMirrorName, isNamedAfterLease } from '../../state/locks/recognize.ts';
import { claimOf, type QueuedKey, wantsOf } from './recipes.ts';

const KEYS_PER_LOCK_MAX = 256;

interface Found {
  readonly keys: QueuedKey[];
  /** The scan stopped at the limit, so older keys may be missing. */
  readonly isTruncated: boolean;
}

const queuedKey = (name: ByteString, key: ByteString, record: EtcdRecord): QueuedKey => ({
  key,
  token: record.createRevision,
  wants: wantsOf(record),
  isData: !isMirrorName(key) && claimOf(key, record) === undefined,
  isNested:
    key.includes('/', name.length + 1) &&
    (record.lease === 0 ? isMirrorName(key) : isNamedAfterLease(key, record)),
});

export class OtherKeys {
  readonly #state: StateView;
  readonly #byLock = new NameMap<Found>();

  constructor(state: StateView) {
    this.#state = state;
  }

  get isEmpty(): boolean {
    return this.#byLock.size === 0;
  }

  of(name: ByteString): Found | undefined {
    return this.isEmpty ? undefined : this.#byLock.get(name);
  }

  /** Call it for a lock's first contender, whose key is `known`. */
  scan(name: ByteString, known?: ByteString): void {
    const keys: QueuedKey[] = [];
    // `0` is the byte after the slash.
    this.#state.range(ETCD, `${name}/`, `${name}0`, (key, record) => {
      const isContender = claimOf(key, record)?.name === name && !isTied(this.#state, ETCD, key);
      if (key !== known && !isContender) keys.push(queuedKey(name, key, record));
      return keys.length < KEYS_PER_LOCK_MAX;
    });
    if (keys.length === 0) this.forget(name);
    else this.#byLock.set(name, { keys, isTruncated: keys.length === KEYS_PER_LOCK_MAX });
  }

  add(name: ByteString, key: ByteString, record: EtcdRecord): void {
    const keys = this.of(name)?.keys;
    if (keys === undefined) {
      this.#byLock.set(name, { keys: [queuedKey(name, key, record)], isTruncated: false });
    } else if (keys.length < KEYS_PER_LOCK_MAX && !keys.some((one) => one.key === key)) {
      keys.push(queuedKey(name, key, record));
    }
  }

  /** False if the key was not in the index. */
  remove(name: ByteString, key: ByteString): boolean {
    const keys = this.of(name)?.keys ?? [];
    const at = keys.findIndex((one) => one.key === key);
    if (at < 0) return false;
    if (keys.length === KEYS_PER_LOCK_MAX) this.scan(name);
    else if (keys.length === 1) this.forget(name);
    else keys.splice(at, 1);
    return true;
  }

  forget(name: ByteString): void {
    if (!this.isEmpty) this.#byLock.delete(name);
  }
}
