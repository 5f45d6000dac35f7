import type { ByteString } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import { keyspaceOf } from '../../state/keyspaces.ts';
import { lockKey } from '../../state/locks/recognize.ts';
import type { PubSub } from '../pubsub.ts';

const KEYS_MAX = 500;
const KEY_BYTES_MAX = 1024;
const CHANNELS_MAX = 5000;
const REDISSON_CHANNEL = /^redisson_(?:lock__channel|rwlock):(.*)$/s;

/** The locks for which this member's clients wait outside any queue: by polling, or subscribed. */
export class AwaitedLocks {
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
    for (const channels of pubsub.all()) this.#addSubscribed(keys, channels, state);
    return keys;
  }

  #addSubscribed(keys: Set<string>, pubsub: PubSub, state: StateReader): void {
    let left = CHANNELS_MAX;
    for (const [channel, [subscriber]] of pubsub.channelsHere) {
      if (left-- === 0) break;
      const name = REDISSON_CHANNEL.exec(channel)?.[1];
      if (name === undefined) continue;
      const { db } = subscriber!;
      // Redisson adds the braces unless the lock's name has some.
      const key = [name, name.slice(1, -1)].find((one) => state.get(keyspaceOf(db), one));
      if (key !== undefined) keys.add(lockKey(db, key));
    }
  }
}
