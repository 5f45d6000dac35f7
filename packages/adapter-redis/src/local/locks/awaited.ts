import type { ByteString } from '@lockstep/model';
import { RefusedAttempts, type UnqueuedWaiter } from '@lockstep/replica';
import type { StateReader } from '@lockstep/state-machine';
import { keyspaceOf } from '../../state/keyspaces.ts';
import { lockKey, splitLockKey } from '../../state/locks/recognize.ts';
import type { ClientSession } from '../client-session.ts';
import type { PubSub } from '../pubsub.ts';

const KEYS_MAX = 500;
const KEY_BYTES_MAX = 1024;
const CHANNELS_MAX = 5000;
const SUBSCRIBERS_MAX = 32;
/** A waiter of a fair lock adds its owner to the channel. */
const REDISSON_CHANNEL = /^redisson_(?:lock__channel|rwlock):(.*?)(?::([\da-f-]{36}:\d+))?$/s;

/** The locks for which this member's clients wait outside any queue: by polling, or subscribed. */
export class AwaitedLocks {
  readonly attempts = new RefusedAttempts();
  #refused = new Set<string>();
  #refusedBefore = new Set<string>();

  get hasRoom(): boolean {
    return this.#refused.size < KEYS_MAX;
  }

  refused(db: number, key: ByteString): void {
    if (this.hasRoom && key.length <= KEY_BYTES_MAX) this.#refused.add(lockKey(db, key));
  }

  /** A refusal is forgotten at the second call after it. */
  age(): void {
    this.#refusedBefore = this.#refused;
    this.#refused = new Set();
  }

  /** Keys of the inspector. */
  keys(pubsub: PubSub, state: StateReader): Set<string> {
    const keys = new Set([...this.#refused, ...this.#refusedBefore]);
    for (const { key } of subscribers(pubsub, state)) keys.add(key);
    return keys;
  }

  *waiters(pubsub: PubSub, state: StateReader, nowMs: number): Iterable<UnqueuedWaiter> {
    const subscribed = [...subscribers(pubsub, state)];
    const sleeping = new Set(subscribed.map(hostAndKey));
    const tokenOf = (joined: string): number | undefined => {
      const [db, key] = splitLockKey(joined);
      return state.get(keyspaceOf(db), key)?.token;
    };
    const isAsleep = (waiter: UnqueuedWaiter): boolean =>
      sleeping.has(hostAndKey(waiter)) || awaitsSignal(state, waiter);
    const named = [...this.attempts.waiters(nowMs, tokenOf, isAsleep)];
    yield* named;
    const listed = new Set(named.map(hostAndKey));
    yield* subscribed.filter((one) => !listed.has(hostAndKey(one)));
  }
}

/** Redisson tries and subscribes on different connections. */
const hostAndKey = ({ client, key }: UnqueuedWaiter): string => `${client.connection.host} ${key}`;

/** python-redis-lock tries once, and then blocks on a list. */
function awaitsSignal(state: StateReader, waiter: UnqueuedWaiter): boolean {
  const [db, key] = splitLockKey(waiter.key);
  if (waiter.client.hasEnded || !key.startsWith('lock:')) return false;
  return state.waiterCount(keyspaceOf(db), key.replace('lock:', 'lock-signal:')) > 0;
}

function* subscribers(pubsub: PubSub, state: StateReader): Iterable<UnqueuedWaiter> {
  for (const { channelsHere } of pubsub.all()) {
    let left = CHANNELS_MAX;
    for (const [channel, sessions] of channelsHere) {
      if (left-- <= 0) break;
      const [, name, owner = ''] = REDISSON_CHANNEL.exec(channel) ?? [];
      if (name === undefined) continue;
      let room = SUBSCRIBERS_MAX;
      for (const { db, flow } of sessions as Iterable<ClientSession>) {
        // Redisson adds the braces unless the lock's name has some.
        const key = [name, name.slice(1, -1)].find((one) => state.get(keyspaceOf(db), one));
        if (key !== undefined) yield { key: lockKey(db, key), client: flow.client, owner };
        if (--room === 0) break;
      }
    }
  }
}
