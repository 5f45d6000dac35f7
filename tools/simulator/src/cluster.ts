import { listenToProbes } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import { onlyVoters, type RestoredStart } from '@lockstep/replica';
import { NodeClock } from './clock.ts';
import type { Defects } from './defects.ts';
import { Wires } from './network.ts';
import { type Cluster, SimNode } from './node.ts';
import type { Observer } from './observer.ts';
import type { Settings } from './settings.ts';
import { CURRENT, type Software } from './software.ts';
import type { World } from './world.ts';

export interface ClusterOptions {
  readonly defects?: Defects | undefined;
  readonly restored?: RestoredStart;
  /** By default, `settings.members` voters. */
  readonly configuration?: Configuration;
  readonly software?: Software;
  /** By default, each clock has the rate in the settings, and is up to 5 s off. */
  readonly newClock?: (id: number) => NodeClock;
}

/** The machines of a cluster and their network. Every scenario builds its clusters with this. */
export class SimCluster {
  readonly wires: Wires;
  /** The caller starts them. */
  readonly nodes: SimNode[] = [];
  readonly #shared: Cluster;
  readonly #software: Software;
  readonly #newClock: (id: number) => NodeClock;

  constructor(world: World, settings: Settings, observer: Observer, options: ClusterOptions = {}) {
    const { defects = {}, restored } = options;
    const ids = Array.from({ length: settings.members }, (_, at) => at + 1);
    const configuration = options.configuration ?? onlyVoters(ids);
    const clocks = world.stream('clocks');
    const drawClock = (id: number): NodeClock => {
      const rate = id > settings.members ? 1 : (settings.clockRates[id - 1] ?? 1);
      const [origin, offset] = [clocks.between(0, 1e6), clocks.between(-5000, 5000)];
      // Jobs go by the wall clocks, so those begin within half a second of each other.
      const wallMs = settings.work ? offset / 20 - origin : offset;
      return new NodeClock(world, rate, origin, wallMs, settings.timerGranularityMs);
    };
    const wires = new Wires(world, settings.weather);
    this.wires = wires;
    this.#shared = { world, wires, settings, observer, defects, ...(restored && { restored }) };
    this.#software = options.software ?? CURRENT;
    this.#newClock = options.newClock ?? drawClock;
    for (const id of configuration.voters) this.add(id, configuration, false);
  }

  add(id: number, configuration: Configuration, joins: boolean): SimNode {
    const node = new SimNode(id, this.#shared, this.#newClock(id), { joins, configuration });
    node.software = this.#software;
    this.nodes.push(node);
    return node;
  }

  /** Reports the coverage probes that `run` reaches. `node` is undefined outside a member. */
  probing(reached: (node: SimNode | undefined, name: string) => void, run: () => void): void {
    const { world } = this.#shared;
    const before = listenToProbes((name) => {
      const node = this.nodes.find(({ life }) => life === world.running);
      reached(node, name);
    });
    try {
      run();
    } finally {
      listenToProbes(before);
    }
  }
}
