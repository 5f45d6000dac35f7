// Consul's semaphore. Every contender acquires a key `PREFIX/SESSION`, whether it holds or waits.
// The holders are the contenders whose sessions are in the JSON of the key `PREFIX/.lock`.
import { ascending, type ByteString, toByteString } from '@lockstep/model';
import { type Contender, type LockEnding, type LockObserver, LockQueues } from '@lockstep/replica';
import type { LiveRecord, StateView } from '@lockstep/state-machine';
import { ENTRIES, type Hold, KEY_HOLDS } from '../../state/keyspaces.ts';
import { LOCK_SUFFIX } from '../../state/locks/recognize.ts';
import { SEMAPHORE_FLAGS } from '../../state/locks/unserved-claims.ts';
import { identifierOf } from './identifier.ts';

function sessionsIn(state: StateView, name: ByteString): ReadonlySet<string> {
  const entry = state.get(ENTRIES, name)?.value;
  if (entry?.flags !== SEMAPHORE_FLAGS) return new Set();
  try {
    const { Holders: holders } = JSON.parse(toByteString(entry.value));
    return new Set(typeof holders === 'object' ? Object.keys(holders) : []);
  } catch {
    // Clients get no permit from a value that they cannot parse.
    return new Set();
  }
}

const nameOf = (key: ByteString): ByteString => key.slice(0, key.lastIndexOf('/')) + LOCK_SUFFIX;

export class Semaphores {
  readonly queues: LockQueues<Contender>;
  /** The acquired keys that belong to semaphores. They are not locks of their own. */
  readonly keys = new Set<ByteString>();
  readonly #state: StateView;

  constructor(state: StateView, observer: LockObserver) {
    this.#state = state;
    this.queues = new LockQueues(state, observer, {
      holdersOf(contenders, name) {
        const sessions = sessionsIn(state, name);
        return contenders.filter(({ owner }) => sessions.has(owner));
      },
      compare: (a, b) => ascending(a.key, b.key),
      leaseText: String,
      identifierOf: ({ key, owner }) => identifierOf(state, key, owner),
      partyFields: ({ owner }) => ({ lease: owner }),
      summaryFields: () => ({ isSemaphore: true }),
    });
  }

  /** False if the acquired key is not a semaphore's. */
  join(key: ByteString, { token, lease, value }: LiveRecord<Hold>): boolean {
    const { session: owner, since: askedAt } = value;
    if (!key.endsWith(owner) || key.at(-owner.length - 1) !== '/') return false;
    if (this.#state.get(ENTRIES, key)?.value.flags !== SEMAPHORE_FLAGS) return false;
    this.keys.add(key);
    this.queues.join(nameOf(key), {
      key,
      owner,
      token,
      lease,
      askedAt,
      grantedAt: undefined,
      holds: false,
    });
    return true;
  }

  /** False if the key was not a semaphore's. */
  leave(key: ByteString, { token }: LiveRecord<Hold>, ending: LockEnding): boolean {
    if (!this.keys.delete(key)) return false;
    this.queues.leave(nameOf(key), key, token, ending);
    return true;
  }

  /** A holder releases by removing its session from the JSON. It may keep its key, and return. */
  holdersChanged(name: ByteString, ending: LockEnding): void {
    const sessions = sessionsIn(this.#state, name);
    for (const { holds, owner, key, token } of [...this.queues.contendersOf(name)]) {
      if (holds && !sessions.has(owner)) this.queues.leave(name, key, token, ending);
    }
    for (const session of sessions) {
      const key = `${name.slice(0, -LOCK_SUFFIX.length)}/${session}`;
      const hold = this.keys.has(key) ? this.#state.get(KEY_HOLDS, key) : undefined;
      if (hold?.lease) this.join(key, hold);
    }
    this.queues.reconsider(name);
  }
}
