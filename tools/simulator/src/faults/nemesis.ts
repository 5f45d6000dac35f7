import type { Wires } from '../network.ts';
import type { SimNode } from '../node.ts';
import type { Oracle } from '../oracle.ts';
import type { Stream } from '../seed.ts';
import type { Settings } from '../settings.ts';
import type { World } from '../world.ts';
import { Atlas } from './atlas.ts';
import { strikeClock } from './clock-faults.ts';
import { strikeDisk } from './disk-faults.ts';
import type { Fault } from './fault.ts';
import { leaderOf } from './leader.ts';
import type { Membership } from './membership.ts';
import { strikeMembership } from './membership-faults.ts';
import { strikeNetwork } from './network-faults.ts';
import { strikeProcess } from './process-faults.ts';

/** The cluster and the helpers that faults act on. */
export interface Battlefield {
  readonly world: World;
  readonly wires: Wires;
  readonly nodes: readonly SimNode[];
  readonly membership: Membership;
  readonly atlas: Atlas;
  /** Calls `run` after `ms`, unless the fault phase has ended. */
  later(ms: number, run: () => void): void;
  /** Calls `run` when a member next reaches that coverage probe during the fault phase. */
  atProbe(probe: string, run: (node: SimNode) => void): void;
  /** Crashes the node now and restarts it after `forMs`. */
  down(node: SimNode, power: boolean, forMs: number): void;
  /** Starts the node if it is down. A member that stopped itself is killed first. */
  revive(node: SimNode): void;
}

/** A fault with its victim and its own random stream. */
export interface Strike {
  readonly fault: Fault;
  readonly node: SimNode;
  readonly stream: Stream;
}

export interface NemesisOptions {
  readonly world: World;
  readonly wires: Wires;
  readonly nodes: readonly SimNode[];
  readonly membership: Membership;
  readonly oracle: Oracle;
  readonly settings: Settings;
}

/** Executes the fault script. */
export class Nemesis implements Battlefield {
  readonly world: World;
  readonly wires: Wires;
  readonly nodes: readonly SimNode[];
  readonly membership: Membership;
  readonly atlas: Atlas;
  readonly #initialMembers: number;
  /** Faults that wait for a coverage probe. */
  #waiting: Fault[] = [];
  readonly #atProbe = new Map<string, (node: SimNode) => void>();
  #over = false;
  /** How many faults struck, by kind. */
  readonly struck = new Map<string, number>();

  constructor({ world, wires, nodes, membership, oracle, settings }: NemesisOptions) {
    this.world = world;
    this.wires = wires;
    this.nodes = nodes;
    this.membership = membership;
    membership.allowsLateDamage = settings.losesTerms === true;
    this.atlas = new Atlas(world, oracle, settings.members, settings.damage);
    this.#initialMembers = nodes.length;
  }

  plan(faults: readonly Fault[]): void {
    for (const fault of faults) {
      this.#at(fault.atMs * 1000, () => {
        if (fault.mark === undefined) this.#strike(fault, this.#victim(fault));
        else this.#waiting.push(fault);
      });
    }
  }

  /** A node reached a coverage probe. Triggers the faults that wait for it. */
  reached(node: SimNode, probe: string): void {
    if (this.#over) return;
    const run = this.#atProbe.get(probe);
    this.#atProbe.delete(probe);
    run?.(node);
    const at = this.#waiting.findIndex((fault) => fault.mark === probe);
    if (at < 0) return;
    const [fault] = this.#waiting.splice(at, 1);
    // Delay half of the faults, so that some other members have learned of the event.
    const delayMs = 100 * Math.max(0, 2 * fault!.amount - 1) ** 3;
    // Only a crash may happen inside production code. Other faults are deferred.
    const ends = fault!.kind === 'power loss' || fault!.kind === 'kill';
    if (ends && delayMs === 0) this.#strike(fault!, node);
    else this.later(delayMs, () => this.#strike(fault!, node));
  }

  /** Cancels all future faults, and heals the members of `core` and the network between them. */
  heal(core: ReadonlySet<SimNode>): void {
    this.#over = true;
    this.membership.settle();
    this.wires.calm([...core].map(({ id }) => id));
    for (const node of core) this.#healNode(node);
  }

  #healNode(node: SimNode): void {
    this.world.resume(node.life);
    node.clock.resume();
    node.disk.heal();
    // Restart the process to discard a disk error that is still armed.
    if (node.mayStop) node.crash(false);
    // An orderly stop must finish without help.
    if (node.isClosing) node.onEnd(() => node.start());
    else this.revive(node);
  }

  later(ms: number, run: () => void): void {
    this.#at(this.world.nowUs + ms * 1000, run);
  }

  atProbe(probe: string, run: (node: SimNode) => void): void {
    this.#atProbe.set(probe, run);
  }

  down(node: SimNode, power: boolean, forMs: number): void {
    node.crash(power);
    this.later(forMs, () => this.revive(node));
  }

  revive(node: SimNode): void {
    if (node.life.alive && node.stopped !== undefined) node.crash(false);
    node.start();
  }

  #at(atUs: number, run: () => void): void {
    this.world.at(atUs, undefined, 'nemesis', () => {
      if (!this.#over) run();
    });
  }

  #victim({ aim, node }: Fault): SimNode {
    const leader = aim === 'leader' ? leaderOf(this.nodes) : undefined;
    // Members that joined since the script was drawn get their share of the faults.
    const extra = this.nodes.length - this.#initialMembers;
    const offset = Math.floor(this.world.nowUs / 1000) % (extra + 1);
    return leader ?? this.nodes[(node - 1 + offset) % this.nodes.length]!;
  }

  #strike(fault: Fault, node: SimNode): void {
    const { kind, forMs, mark: probe } = fault;
    const at = probe === undefined ? '' : ` at '${probe}'`;
    this.world.trace(() => `nemesis: ${kind} n${node.id} for ${forMs} ms${at}`);
    this.struck.set(kind, (this.struck.get(kind) ?? 0) + 1);
    const strike = { fault, node, stream: this.world.stream(`fault:${fault.id}`) };
    const hit = [strikeProcess, strikeNetwork, strikeDisk, strikeClock, strikeMembership];
    for (const one of hit) if (one(this, strike)) return;
  }
}
