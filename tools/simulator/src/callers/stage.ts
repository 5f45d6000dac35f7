import { encodeSetOption, LATE_REQUESTS_OPTION } from '@lockstep/state-machine';
import { MemberAdapters } from '../adapters/member-adapters.ts';
import { SimCluster } from '../cluster.ts';
import type { Wires } from '../network.ts';
import type { SimNode } from '../node.ts';
import { type Observer, UNOBSERVED } from '../observer.ts';
import { Oracle } from '../oracle.ts';
import type { Settings } from '../settings.ts';
import { CURRENT, holding } from '../software.ts';
import type { World } from '../world.ts';
import { type AimedFault, AimedFaults } from './aimed-faults.ts';
import { first, start, type Task } from './task.ts';

/** The cluster, its faults and the programs that run against it. */
export class Stage {
  readonly world: World;
  readonly settings: Settings;
  readonly oracle: Oracle;
  readonly cluster: SimCluster;
  readonly wires: Wires;
  readonly nodes: SimNode[];
  readonly faults: AimedFaults;
  /** The option `late-requests` is `strict`. */
  readonly isStrict: boolean;
  /** The names of the programs that have not ended. */
  readonly running = new Set<string>();
  /** When each member last died or installed a snapshot. It cannot give back what it got before. */
  readonly forgotMs = new Map<MemberAdapters, number>();
  readonly #adapters = new Map<SimNode, MemberAdapters>();

  constructor(world: World, settings: Settings, script?: readonly AimedFault[]) {
    const { heldLevel, isStrict = false } = settings.callers!;
    const oracle = new Oracle(world, settings);
    this.world = world;
    this.settings = settings;
    this.oracle = oracle;
    this.isStrict = isStrict;
    const opened: Observer['opened'] = (node, replica) => {
      const member = new MemberAdapters(world, settings, node, replica);
      const forget = (): void => void this.forgotMs.set(member, world.nowMs);
      this.#adapters.set(node, member);
      node.onEnd(forget);
      replica.subscribe({ idle: true, transaction: () => {}, skipped: forget });
    };
    oracle.openings.push(opened);
    // The checks of Raft and apply are costly, and the other kind of run always has them.
    const observer = world.stream('oracle').chance(0.2) ? oracle : { ...UNOBSERVED, opened };
    const software = heldLevel === undefined ? CURRENT : holding(heldLevel);
    this.cluster = new SimCluster(world, settings, observer, { software });
    this.wires = this.cluster.wires;
    this.nodes = this.cluster.nodes;
    if (observer === oracle) oracle.watch(this.wires, this.nodes);
    this.faults = new AimedFaults(this.cluster, settings, script);
  }

  get members(): MemberAdapters[] {
    return [...this.#adapters.values()].filter(({ isOpen }) => isOpen);
  }

  /** Whether a newer value is protected even from a counter, or from a caller that left unseen. */
  get protectsValues(): boolean {
    return this.isStrict;
  }

  run(name: string, program: Task): void {
    start(this.world, this.#listed(name, program));
  }

  after(ms: number, run: () => void): void {
    this.world.after(ms * 1000, undefined, 'caller', run);
  }

  sleep(ms: number): Task {
    return first((resume) => this.after(ms, resume));
  }

  get #hasFormed(): boolean {
    if (this.faults.struck.size > 0) return true;
    return this.nodes.every(({ replica }) => replica?.state.appliedIndex);
  }

  *#listed(name: string, program: Task): Task {
    this.running.add(name);
    // A member protects its callers once it has applied the entry that sets the feature level.
    while (!this.#hasFormed) yield* this.sleep(100);
    while (
      this.isStrict &&
      this.nodes[0]!.replica?.state.option(LATE_REQUESTS_OPTION) === 'holds'
    ) {
      this.nodes[0]!.replica!.submit(encodeSetOption(LATE_REQUESTS_OPTION.name, 'strict'));
      yield* this.sleep(200);
    }
    yield* program;
    this.running.delete(name);
  }
}
