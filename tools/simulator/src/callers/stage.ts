import { onlyVoters } from '@lockstep/replica';
import { encodeSetOption } from '@lockstep/state-machine';
import { LATE_REQUESTS_OPTION } from '@lockstep/state-machine/internal';
import { MemberAdapters } from '../adapters/member-adapters.ts';
import { NodeClock } from '../clock.ts';
import { Wires } from '../network.ts';
import { SimNode } from '../node.ts';
import { type Observer, UNOBSERVED } from '../observer.ts';
import { Oracle } from '../oracle.ts';
import type { Settings } from '../settings.ts';
import type { Software } from '../software.ts';
import type { World } from '../world.ts';
import { AimedFaults, type AimedKind } from './aimed-faults.ts';
import { first, start, type Task } from './task.ts';

/** The cluster, its faults and the programs that run against it. */
export class Stage {
  readonly world: World;
  readonly settings: Settings;
  readonly oracle: Oracle;
  readonly wires: Wires;
  readonly nodes: SimNode[];
  readonly faults: AimedFaults;
  readonly isLevelHeld: boolean;
  /** The option `late-requests` is `strict`. */
  isStrict = false;
  /** The names of the programs that have not ended. */
  readonly running = new Set<string>();
  /** When each member last died or installed a snapshot. It cannot give back what it got before. */
  readonly forgotMs = new Map<MemberAdapters, number>();
  readonly #adapters = new Map<SimNode, MemberAdapters>();

  constructor(world: World, settings: Settings, software: Software, kinds: readonly AimedKind[]) {
    const oracle = new Oracle(world, settings);
    const wires = new Wires(world, settings.weather);
    this.world = world;
    this.settings = settings;
    this.oracle = oracle;
    this.wires = wires;
    this.isLevelHeld = software.heldLevel !== undefined;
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
    const cluster = { world, wires, settings, observer, defects: {} };
    const configuration = onlyVoters(Array.from({ length: settings.members }, (_, at) => at + 1));
    const clocks = world.stream('clocks');
    this.nodes = configuration.voters.map((id) => {
      const rate = settings.clockRates[id - 1] ?? 1;
      const clock = new NodeClock(world, rate, clocks.below(1e6), clocks.between(-5000, 5000));
      const node = new SimNode(id, cluster, clock, { joins: false, configuration });
      node.software = software;
      return node;
    });
    if (observer === oracle) oracle.watch(wires, this.nodes);
    world.trace(() => `faults: ${kinds}${this.isLevelHeld ? ', at a held level' : ''}`);
    this.faults = new AimedFaults(wires, this.nodes, kinds, settings.faultsMs);
  }

  get members(): MemberAdapters[] {
    return [...this.#adapters.values()].filter(({ isOpen }) => isOpen);
  }

  /** Whether a newer value is protected even from a counter, or from a caller that left unseen. */
  get protectsValues(): boolean {
    return this.isStrict || this.isLevelHeld;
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
