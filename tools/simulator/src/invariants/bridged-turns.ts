import type { Revision, Token } from '@lockstep/model';
import type { World } from '../world.ts';
import { type BridgedPlaces, type Holder, type Queued, TURN } from './bridged-places.ts';

/** The workload never sets `bridge-turn-ms` lower. */
export const TURN_MS_MIN = 100;

interface Poller {
  readonly askedAt: number;
  /** The revision at which it was refused for the second time. */
  readonly since: Revision | undefined;
}

/** The owner in an attempt of the workload that does not queue. */
function pollerIn(args: unknown, name: string): string | undefined {
  const argv = (args as { argv?: readonly string[] } | undefined)?.argv ?? [];
  if (argv[0] === 'SET') return argv[1] === name && argv[3] === 'NX' ? argv[2] : undefined;
  if (argv[0] === 'EVAL') return argv[3] === name && argv.length === 6 ? argv[4] : undefined;
  const isTry = argv[0] === 'LOCK' && argv[1] === 'ACQUIRE' && !argv.includes('BLOCK');
  return isTry && argv[2] === name ? argv[3] : undefined;
}

/** PollersGetTurns for one bridged lock, judged by the clients' commands and the mirrors. */
export class BridgedTurns {
  readonly #world: World;
  readonly #name: string;
  readonly #pollers = new Map<string, Poller>();
  /** The tickets of the turns that no client has taken yet. */
  #turns: Token[] = [];
  #head: { readonly ticket: Token; readonly since: number } | undefined;
  #endedAtUs = -1;

  constructor(world: World, name: string) {
    this.#world = world;
    this.#name = name;
  }

  clear(): void {
    [this.#turns, this.#head] = [[], undefined];
    this.#pollers.clear();
  }

  hadOneSince(atUs: number): boolean {
    return this.#turns.length > 0 || this.#endedAtUs >= atUs;
  }

  /** Notes the command of a transaction, if it was a refused attempt. */
  applied(args: unknown, places: BridgedPlaces, revision: Revision, time: number): void {
    const owner = pollerIn(args, this.#name);
    if (owner === undefined || places.holders()[0]?.id === owner) return;
    const former = this.#pollers.get(owner);
    const isRepeat = former !== undefined && time - former.askedAt < TURN_MS_MIN;
    const since = isRepeat ? (former.since ?? revision) : undefined;
    this.#pollers.set(owner, { askedAt: time, since });
  }

  /** A poller that keeps asking is not passed by a contender that joined after it. */
  granted({ id, token }: Holder, time: number): void {
    this.#pollers.delete(id);
    for (const [owner, { askedAt, since }] of this.#pollers) {
      if (time - askedAt >= TURN_MS_MIN) this.#pollers.delete(owner);
      else if (since !== undefined && token > since) {
        this.#fail(`${id} holds under ${token}, although ${owner} has polled since ${since}`);
      }
    }
  }

  /** A turn that is not taken keeps the key free for its whole time. Only then may others end. */
  follow(queue: readonly Queued[], isKeyFree: boolean, time: number): void {
    const [before, head] = [this.#turns, this.#head];
    const waiting = queue.filter(({ label }, at) => label === TURN && (at > 0 || isKeyFree));
    this.#turns = waiting.map(({ ticket }) => ticket);
    const [ticket, first] = [this.#turns[0], queue[0]?.ticket];
    if (ticket === undefined || ticket !== first) this.#head = undefined;
    else if (ticket !== head?.ticket) this.#head = { ticket, since: time };
    const ended = before.find((one) => !this.#turns.includes(one));
    if (ended === undefined) return;
    this.#endedAtUs = this.#world.nowUs;
    const lastedMs = ended === head?.ticket ? time - head.since : 0;
    if (first === ended || lastedMs >= TURN_MS_MIN) return;
    this.#fail(`turn ${ended} ends unused after ${lastedMs} ms`);
  }

  #fail(what: string): void {
    this.#world.fail('PollersGetTurns', `${this.#name}: ${what}`);
  }
}
