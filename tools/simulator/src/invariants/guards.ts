import { ETCD, type EtcdValue, valueBytes } from '@lockstep/adapter-etcd';
import type { RedisValue } from '@lockstep/adapter-redis';
import { type TreeValue, ZOOKEEPER_KEYSPACE } from '@lockstep/adapter-zookeeper';
import { type Token, toByteString } from '@lockstep/model';
import type { AnyKeyspace, ChangeEvent } from '@lockstep/state-machine';
import type { World } from '../world.ts';
import type { History } from './history.ts';
import { REDIS } from './registers.ts';
import { withTreeData } from './tree-data.ts';

/**
 * Names of the workload's guarded keys. `HELD` keys may be written only while the writer's token
 * holds the lock. `HIGH` keys only enforce a high-water mark.
 */
const HELD = /^(d\/guarded|guarded\/)/;
const HIGH = /^(high\/|if\/)/;

/**
 * GuardedWrite: a write never applies after one with a higher token. A write that is bound to a
 * lock applies only while its token holds that lock. Guarded values look like `token@lock key#…`.
 */
export class Guards {
  readonly #world: World;
  /** The token of every existing key that could be a lock. */
  readonly #holders = new Map<string, Token>();
  readonly #highest = new Map<string, Token>();
  writes = 0;

  constructor(world: World, history: History) {
    this.#world = world;
    history.listeners.push({
      transaction: ({ events }) => {
        for (const event of events) {
          if (event.kind !== 'change') continue;
          for (const change of withTreeData(event)) this.#change(change);
        }
      },
    });
  }

  #change({ keyspace, key, record }: ChangeEvent): void {
    const isHeld = HELD.test(key);
    if (isHeld || HIGH.test(key)) {
      if (record !== undefined)
        this.#guarded(keyspace, key, textOf(keyspace, record.value), isHeld);
      return;
    }
    const name = `${keyspace.id} ${key}`;
    if (record === undefined) this.#holders.delete(name);
    else this.#holders.set(name, keyspace === REDIS ? record.token : record.createRevision);
  }

  #guarded(keyspace: AnyKeyspace, key: string, text: string, isHeld: boolean): void {
    const at = text.indexOf('@');
    // The resource's initial value has no token.
    if (at < 0) return;
    this.writes += 1;
    const token = Number(text.slice(0, at));
    const lock = text.slice(at + 1, text.indexOf('#'));
    const highest = this.#highest.get(key) ?? 0;
    if (token < highest) this.#fail(`${key} is written under ${token} after ${highest}`);
    this.#highest.set(key, Math.max(highest, token));
    if (!isHeld) return;
    const holder = this.#holders.get(`${keyspace.id} ${lockKey(keyspace, lock)}`);
    if (holder === token) return;
    this.#fail(`${key} is written under ${token} of ${lock}, which stands at ${holder ?? 'none'}`);
  }

  #fail(what: string): void {
    this.#world.fail('GuardedWrite', what);
  }
}

const lockKey = (keyspace: AnyKeyspace, lock: string): string =>
  keyspace === ZOOKEEPER_KEYSPACE ? `n${lock}` : lock;

function textOf(keyspace: AnyKeyspace, value: unknown): string {
  if (keyspace === ETCD) return toByteString(valueBytes(value as EtcdValue));
  if (keyspace !== ZOOKEEPER_KEYSPACE) return (value as RedisValue as { text: string }).text;
  const tree = value as TreeValue;
  return tree.kind === 'data' && tree.bytes !== null ? toByteString(tree.bytes) : '';
}
