import type { Revision, Token } from '@lockstep/model';
import { TURN_MS_OPTION } from '@lockstep/state-machine';
import type { World } from '../world.ts';
import { type Holder, type Queued, TURN } from './bridged-places.ts';

/** The workload never sets `bridge-turn-ms` lower. */
export const TURN_MS_MIN = 100;

interface Poller {
  readonly askedAt: number;
  /** The revision at which it was refused for the second time. */
  readonly since: Revision | undefined;
}

const argvOf = (args: unknown): readonly string[] =>
  (args as { argv?: readonly string[] } | undefined)?.argv ?? [];

/** The owner, if `args` is an attempt to take one of `keys` without queueing. */
export function pollerIn(args: unknown, keys: readonly string[]): string | undefined {
  const argv = argvOf(args);
  const isKey = (at: number): boolean => keys.includes(argv[at]!);
  if (argv[0] === 'SET') return isKey(1) && argv[3] === 'NX' ? argv[2] : undefined;
  if (argv[0] === 'EVAL') return isKey(3) && argv.length === 6 ? argv[4] : undefined;
  const isTry = argv[0] === 'LOCK' && argv[1] === 'ACQUIRE' && !argv.includes('BLOCK');
  return isTry && isKey(2) ? argv[3] : undefined;
}

export function isForcing(args: unknown, keys: readonly string[]): boolean {
  const [command, verb, key] = argvOf(args);
  return command === 'LOCK' && verb === 'FORCE' && keys.includes(key!);
}

/** PollersGetTurns and FreeLockGranted, judged by the clients' commands and the mirrors. */
export class BridgedTurns {
  readonly #world: World;
  readonly #name: string;
  readonly #pollers = new Map<string, Poller>();
  /** The tickets of the turns that no client has taken yet. */
  #turns: Token[] = [];
  #head: { readonly ticket: Token; readonly since: number } | undefined;
  #endedAtUs = -1;
  /** While the lock is free: the time at which the first turn expires. */
  #dueAt: number | undefined;
  /** Upper bound on the length of a turn that begins now. */
  turnMs = TURN_MS_OPTION.default;

  constructor(world: World, name: string) {
    this.#world = world;
    this.#name = name;
  }

  clear(): void {
    [this.#turns, this.#head, this.#dueAt] = [[], undefined, undefined];
    this.#pollers.clear();
  }

  hadOneSince(atUs: number): boolean {
    return this.#turns.length > 0 || this.#endedAtUs >= atUs;
  }

  /** A forced release ends the turn at the head, and its poller loses its position. */
  forced(): void {
    if (this.#head === undefined) return;
    this.#endedAtUs = this.#world.nowUs;
    this.clear();
  }

  /** A lock that has been free for a whole turn goes to the next client that asks. */
  refused(owner: string, revision: Revision, time: number): void {
    if (this.#dueAt !== undefined && time > this.#dueAt) {
      const what = `${owner} is refused ${time - this.#dueAt} ms after an unused turn`;
      this.#world.fail('FreeLockGranted', `${this.#name}: ${what}`);
    }
    const former = this.#pollers.get(owner);
    const isRepeat = former !== undefined && time - former.askedAt < TURN_MS_MIN;
    const since = isRepeat ? (former.since ?? revision) : undefined;
    this.#pollers.set(owner, { askedAt: time, since });
  }

  /** A poller that keeps asking is not passed by a contender that joined after it. */
  granted({ id, token }: Holder, time: number): void {
    this.#pollers.delete(id);
    this.#dueAt = undefined;
    for (const [owner, { askedAt, since }] of this.#pollers) {
      if (time - askedAt >= TURN_MS_MIN) this.#pollers.delete(owner);
      else if (since !== undefined && token > since) {
        this.#fail(`${id} holds under ${token}, although ${owner} has polled since ${since}`);
      }
    }
  }

  /** An unused turn keeps the key free for its full time. No later turn may end before that. */
  follow(queue: readonly Queued[], isKeyFree: boolean, time: number): void {
    const [before, head] = [this.#turns, this.#head];
    const waiting = queue.filter(({ label }, at) => label === TURN && (at > 0 || isKeyFree));
    this.#turns = waiting.map(({ ticket }) => ticket);
    const [ticket, first] = [this.#turns[0], queue[0]?.ticket];
    if (ticket === undefined || ticket !== first) this.#head = undefined;
    else if (ticket !== head?.ticket) this.#head = { ticket, since: time };
    this.#dueAt = this.#head === undefined ? undefined : (this.#dueAt ?? time + this.turnMs);
    const ended = before.find((one) => !this.#turns.includes(one));
    if (ended === undefined) return;
    this.#endedAtUs = this.#world.nowUs;
    const lastedMs = head === undefined ? 0 : time - head.since;
    if (first === ended || lastedMs >= TURN_MS_MIN) return;
    this.#fail(`turn ${ended} ends unused after ${lastedMs} ms`);
  }

  #fail(what: string): void {
    this.#world.fail('PollersGetTurns', `${this.#name}: ${what}`);
  }
}
