import type { SimCluster } from '../cluster.ts';
import type { Aim } from '../faults/fault.ts';
import { leaderOf } from '../faults/leader.ts';
import type { Wires } from '../network.ts';
import type { SimNode } from '../node.ts';
import type { AimedKind } from '../plan-terms.ts';
import type { Pinned, Stream } from '../seed.ts';
import type { Settings } from '../settings.ts';
import type { World } from '../world.ts';

const SHORT_MS: Partial<Record<AimedKind, [number, number]>> = {
  pause: [300, 700],
  jam: [660, 760],
};
const DURATIONS_MS = [300, 500, 700, 700, 1000, 1000, 1500, 2500, 4500, 9000];
/** By then the cluster has a leader, and the callers have their leases. */
export const FIRST_FAULT_MS = 4000;
/** How long after a fault the requests that it held up can still be under way. */
const AFTERMATH_MS = 1500;
const REST_MS = 3000;

/** It strikes `delayMs` after the first request that is offered as a target from `atMs` on. */
export interface AimedFault extends Pinned {
  /** The number of that offer, which decides between offers at exactly `atMs`. */
  readonly id: number;
  readonly atMs: number;
  readonly kind: AimedKind;
  readonly aim: Aim;
  readonly forMs: number;
  readonly delayMs: number;
}

/** Faults that strike when a caller is about to send a request. */
export class AimedFaults {
  readonly struck = new Map<string, number>();
  /** The faults that have struck. */
  readonly script: AimedFault[] = [];
  /** The rest of a replay's faults. */
  readonly #given: AimedFault[] | undefined;
  readonly #wires: Wires;
  readonly #world: World;
  readonly #stream: Stream;
  readonly #nodes: readonly SimNode[];
  readonly #kinds: readonly AimedKind[];
  readonly #lastMs: number;
  readonly #thawsMs = new Map<SimNode, number>();
  readonly #cuts: { node: SimNode; fromMs: number; forMs: number }[] = [];
  #offers = 0;
  #healedMs = 0;
  #nextMs = FIRST_FAULT_MS;

  constructor({ wires, nodes }: SimCluster, settings: Settings, given?: readonly AimedFault[]) {
    this.#given = given?.map((fault) => ({ ...fault }));
    this.#wires = wires;
    this.#world = wires.world;
    this.#stream = wires.world.stream('aimed faults');
    this.#nodes = nodes;
    this.#kinds = settings.callers!.kinds ?? [];
    this.#lastMs = settings.faultsMs;
  }

  /** When the last fault ends. */
  get healedMs(): number {
    return this.#healedMs;
  }

  /** The time until the present faults and their aftermath have passed. */
  get remainingMs(): number {
    return Math.max(0, this.#healedMs + AFTERMATH_MS - this.#world.nowMs);
  }

  /** Requests may be held up for this long, although no fault has struck. */
  holdUp(ms: number): void {
    this.#healedMs = Math.max(this.#healedMs, this.#world.nowMs + ms);
  }

  get areOver(): boolean {
    return this.#world.nowMs > Math.max(this.#lastMs, this.#healedMs + REST_MS);
  }

  get areOnlyPauses(): boolean {
    return this.#kinds.every((kind) => kind === 'pause');
  }

  get mayStallDisks(): boolean {
    return this.#kinds.includes('stuck disk');
  }

  wasFrozen(node: SimNode, sinceMs: number): boolean {
    return (this.#thawsMs.get(node) ?? -1) >= sinceMs;
  }

  /** Whether a cut of that member began after `sinceMs`, and has lasted for `leastMs`. */
  wasCutOff(member: SimNode, sinceMs: number, leastMs: number): boolean {
    const { nowMs } = this.#world;
    return this.#cuts.some(
      ({ node, fromMs, forMs }) =>
        node === member && fromMs >= sinceMs && Math.min(forMs, nowMs - fromMs) >= leastMs,
    );
  }

  /** May strike this member or the leader. With `aboutMs`, the fault lasts about that long. */
  aim(member: SimNode, aboutMs?: number): void {
    const world = this.#world;
    this.#offers += 1;
    const fault =
      this.#given === undefined ? this.#draw(member, aboutMs) : this.#due(this.#given, member);
    if (fault === undefined) return;
    const { kind, forMs } = fault;
    const node = this.#target(fault.aim, member)!;
    this.script.push(fault);
    this.#healedMs = Math.max(this.#healedMs, world.nowMs + forMs);
    this.struck.set(kind, (this.struck.get(kind) ?? 0) + 1);
    this.#after(fault.delayMs, () => {
      world.trace(() => `FAULT ${kind} at n${node.id} for ${Math.round(forMs)} ms`);
      this.#stream.pin(fault);
      this.#strike(kind, node, forMs);
    });
  }

  #target(aim: Aim, member: SimNode): SimNode | undefined {
    return aim === 'leader' ? leaderOf(this.#nodes) : member;
  }

  #due(given: AimedFault[], member: SimNode): AimedFault | undefined {
    const [next, { nowMs }] = [given[0], this.#world];
    if (next === undefined || nowMs < next.atMs || nowMs > this.#lastMs) return undefined;
    if (nowMs === next.atMs && this.#offers < next.id) return undefined;
    return this.#target(next.aim, member)?.isUp ? given.shift() : undefined;
  }

  #draw(member: SimNode, aboutMs: number | undefined): AimedFault | undefined {
    const [{ nowMs }, stream] = [this.#world, this.#stream];
    if (this.#kinds.length === 0 || nowMs < this.#nextMs || nowMs > this.#lastMs) return undefined;
    if (stream.chance(0.5)) return undefined;
    const kind = stream.pick(this.#kinds);
    const aim = kind === 'failover' || stream.chance(0.3) ? 'leader' : 'member';
    if (!this.#target(aim, member)?.isUp) return undefined;
    const shortMs: [number, number] | undefined = aboutMs
      ? [aboutMs - 12, aboutMs + 3]
      : SHORT_MS[kind];
    const forMs = shortMs
      ? stream.between(...shortMs)
      : stream.pick(DURATIONS_MS) * (1 + stream.fraction() / 9);
    const mayOverlap = this.#kinds.length > 1 && stream.chance(0.2);
    const healedMs = Math.max(this.#healedMs, nowMs + forMs);
    this.#nextMs = mayOverlap ? nowMs + stream.below(forMs) : healedMs + 2500;
    // Some faults strike while the request is being replicated.
    const delayMs = stream.pick([0, 0, stream.exponential(3)]);
    return { id: this.#offers, atMs: nowMs, kind, aim, forMs, delayMs };
  }

  #strike(kind: AimedKind, node: SimNode, forMs: number): void {
    const wires = this.#wires;
    const others = this.#nodes.filter((other) => other !== node);
    if (kind.startsWith('cut')) this.#cuts.push({ node, fromMs: this.#world.nowMs, forMs });
    if (kind === 'freeze' || kind === 'pause') this.#freeze(node, forMs);
    else if (kind === 'freeze the others') for (const other of others) this.#freeze(other, forMs);
    else if (kind === 'jam') this.#jam([...others, node], forMs);
    else if (kind === 'stuck disk') node.disk.speed.stuckUntilUs = this.#world.nowUs + forMs * 1000;
    else if (kind === 'storm') {
      wires.weather.meanUs = this.#stream.between(50_000, 400_000);
      this.#after(forMs, () => wires.clearUp(kind));
    } else if (kind === 'kill' || kind === 'failover') {
      node.crash(this.#stream.chance(0.5));
      this.#after(forMs, () => node.start());
    } else for (const other of others) this.#disconnect(kind, node.id, other.id, forMs);
  }

  #jam(inOrder: readonly SimNode[], forMs: number): void {
    const leader = leaderOf(this.#nodes);
    for (const node of inOrder) {
      if (leader && node !== leader) this.#disconnect('mute', node.id, leader.id, forMs);
    }
    // A busy leader reads all these frames in one iteration.
    if (this.#stream.chance(0.5)) this.#after(forMs - 1, () => leader?.pause(30_000));
  }

  #disconnect(kind: AimedKind, member: number, other: number, forMs: number): void {
    const wires = this.#wires;
    const clog = (from: number, to: number): void => {
      wires.clog(from, to);
      this.#after(forMs, () => wires.unclog(from, to));
    };
    if (kind.startsWith('cut') || kind === 'mute') clog(member, other);
    if (kind.startsWith('cut') || kind === 'deaf') clog(other, member);
    if (kind.endsWith('reset')) wires.reset(member, other);
  }

  /** After the thaw, the member may hear from its peers before it reads from its clients. */
  #freeze(node: SimNode, forMs: number): void {
    const { life } = node;
    node.pause(Math.round(forMs * 1000));
    life.readsClientsFromUs = life.pausedUntilUs + this.#stream.pick([0, 100, 10_000]);
    this.#thawsMs.set(node, life.readsClientsFromUs / 1000);
  }

  #after(ms: number, run: () => void): void {
    this.#world.after(ms * 1000, undefined, 'fault', run);
  }
}
