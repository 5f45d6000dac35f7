import { ETCD, valueBytes } from '@lockstep/adapter-etcd';
import { type Revision, type Token, toByteString } from '@lockstep/model';
import type { AppliedTransaction, StateMachine } from '@lockstep/state-machine';
import { bridgedLock, hasBindings } from '@lockstep/state-machine';
import type { World } from '../world.ts';
import { BridgedBeliefs } from './bridged-beliefs.ts';
import {
  BRIDGED_LOCKS,
  BridgedPlaces,
  type Holder,
  type Queued,
  secondKey,
  TURN,
} from './bridged-places.ts';
import { BridgedTurns, isForcing, pollerIn } from './bridged-turns.ts';
import type { History } from './history.ts';
import { REDIS } from './registers.ts';

/** One bridged lock on the canonical history. */
export class BridgedLock {
  readonly name: string;
  readonly binding: string;
  readonly redisKeys: readonly string[];
  isBound = false;
  grants = 0;
  readonly #world: World;
  readonly #places: BridgedPlaces;
  readonly #turns: BridgedTurns;
  readonly #beliefs: BridgedBeliefs;
  /** The token of each client that has held the lock by its recipe. */
  readonly #held = new Map<string, Token>();
  #last: Holder | undefined;
  #queue: Queued[] = [];
  #revision: Revision = 0;
  #boundAtUs = 0;

  constructor(
    world: World,
    history: History,
    { name, binding }: (typeof BRIDGED_LOCKS)[number],
    hasTwoKeys: boolean,
  ) {
    this.name = name;
    this.binding = binding;
    this.#world = world;
    this.redisKeys = hasTwoKeys ? [name, secondKey(name)] : [name];
    this.#places = new BridgedPlaces(name, this.redisKeys);
    this.#beliefs = new BridgedBeliefs(world, name);
    this.#turns = new BridgedTurns(world, name);
    history.listeners.push({ transaction: (transaction) => this.#transaction(transaction) });
  }

  /** Labels of the contenders, while the lock is bound. */
  get contenders(): string[] {
    return this.#queue.map(({ label }) => label);
  }

  turnsLast(ms: number): void {
    this.#turns.turnMs = ms;
  }

  isBoundSince(atUs: number): boolean {
    return this.isBound && this.#boundAtUs < atUs;
  }

  /** A client has concluded that it holds the lock. Not every recipe learns a token. */
  told(id: string, token?: Token): void {
    const granted = this.#held.get(id);
    if (granted !== undefined && granted === (token ?? granted)) return;
    this.#fail('OneHolder', `${id} holds under ${token}; the history has ${granted ?? 'no grant'}`);
  }

  /** PollersGetTurns: a refused attempt leaves a turn in the queue. */
  refused(owner: string, sentUs: number): void {
    if (!this.isBoundSince(sentUs) || this.#turns.hadOneSince(sentUs)) return;
    this.#fail('PollersGetTurns', `${owner} was refused, and no turn was queued`);
  }

  #transaction({ events, revision, time, args }: AppliedTransaction): void {
    const wasBound = this.isBound;
    let isTouched = false;
    for (const event of events) {
      if (event.kind !== 'change') continue;
      if (this.#places.apply(event)) isTouched = true;
      if (event.keyspace.name !== 'bridge/bindings' || event.key !== this.binding) continue;
      this.isBound = event.record !== undefined;
      this.#boundAtUs = this.#world.nowUs;
    }
    if (isTouched && isForcing(args, this.redisKeys)) this.#turns.forced();
    if (wasBound && !this.isBound) {
      const waiters = this.contenders.map((label) => label.replace('redis ', ''));
      this.#beliefs.removed(this.#places, waiters, this.#queue.length > 0, time);
    }
    if (isTouched || wasBound !== this.isBound) {
      this.#beliefs.check(this.#places, this.isBound);
      const holders = this.#places.holders();
      for (const { id, token } of holders) this.#held.set(id, token);
      if (this.isBound) this.#checkBound(holders, wasBound, time);
      else this.#checkUnbound();
    }
    this.#revision = Math.max(this.#revision, revision);
    const poller = this.isBound ? pollerIn(args, this.redisKeys) : undefined;
    if (poller === undefined || this.#places.holders()[0]?.id === poller) return;
    this.#turns.refused(poller, this.#revision, time);
    this.#beliefs.refused(poller, time);
  }

  #checkUnbound(): void {
    this.#queue = [];
    this.#turns.clear();
    const mirrors = this.#places.mirrors();
    if (mirrors.length > 0) this.#fail('MirrorsMatch', `it is not bound, but has ${mirrors}`);
  }

  #checkBound(holders: readonly Holder[], wasBound: boolean, time: number): void {
    const [holder] = holders;
    if (holder !== undefined) this.#checkToken(holder, time);
    const mismatch = this.#places.mismatch();
    if (mismatch !== undefined) this.#fail('MirrorsMatch', mismatch);
    const queue = this.#places.queue();
    for (const { ticket, label } of wasBound ? queue : []) {
      if (ticket > this.#revision || this.#queue.some((one) => one.ticket === ticket)) continue;
      this.#fail('FirstComeFirstServed', `${label} joins with the old ticket ${ticket}`);
    }
    this.#queue = queue;
    const [head] = queue;
    const isHeadIdle = this.#places.isRedisFree || this.#places.isClosed;
    if (holder?.token !== (isHeadIdle ? undefined : head?.ticket)) {
      this.#fail('FirstComeFirstServed', `${head?.label} is first, ${holder?.id} holds`);
    }
    this.#turns.follow(queue, this.#places.isRedisFree, time);
    this.#world.trace(() => `${this.name}: ${queue.map((one) => `${one.ticket} ${one.label}`)}`);
  }

  #checkToken(holder: Holder, time: number): void {
    const last = this.#last;
    if (last?.id === holder.id && last.token === holder.token) return;
    this.grants += 1;
    this.#turns.granted(holder, time);
    this.#last = holder;
    if (last === undefined || holder.token > last.token) return;
    this.#fail('FencingMonotone', `${holder.id} holds under ${holder.token} after ${last.token}`);
  }

  #fail(invariant: string, what: string): void {
    this.#world.fail(invariant, `${this.name}: ${what}`);
  }
}

/** MirrorsMatch for `LOCK ACQUIRE … BLOCK`: a waiter has no record, so this reads a machine. */
export function checkBridgedWaiters(world: World, who: string, machine: StateMachine): void {
  if (!hasBindings(machine)) return;
  for (const { name } of BRIDGED_LOCKS) {
    if (bridgedLock(machine, name) === undefined) continue;
    const shown: Queued[] = [];
    machine.range(ETCD, `${name}/`, `${name}0`, (key, { value, createRevision }) => {
      const ticket = Number(key.split('/bridge-')[1] ?? createRevision);
      return shown.push({ ticket, label: toByteString(valueBytes(value)) }) > 0;
    });
    // The head of the queue is not a waiter.
    const waiting = shown.sort((a, b) => a.ticket - b.ticket).slice(1);
    const mirrors = waiting.filter(({ label }) => label.startsWith('redis ') && label !== TURN);
    const waiters = machine.waiterCount(REDIS, name) + machine.waiterCount(REDIS, secondKey(name));
    if (waiters === mirrors.length) continue;
    const what = `${waiters} waiters have ${mirrors.length} mirrors at ${machine.appliedIndex}`;
    world.fail('MirrorsMatch', `${who}: ${name}: ${what}`);
  }
}
