import { SimCluster } from './cluster.ts';
import type { Defects } from './defects.ts';
import type { Fault } from './faults/fault.ts';
import { Membership } from './faults/membership.ts';
import { Nemesis } from './faults/nemesis.ts';
import { Upgrade } from './faults/upgrade.ts';
import { beginStory } from './instances/stories.ts';
import { startsUndisturbed, watchFirstReads } from './invariants/first-reads.ts';
import { ReplayedLog } from './invariants/replay.ts';
import { Liveness } from './liveness.ts';
import type { SimNode } from './node.ts';
import { Oracle } from './oracle.ts';
import { Restores } from './restore/restores.ts';
import { type RunResult, resultOf } from './result.ts';
import { observersOf, type Settings } from './settings.ts';
import { brokenPromises } from './sharing/promises.ts';
import { Workload } from './workload/workload.ts';
import type { World } from './world.ts';

interface Options {
  readonly defects?: Defects;
  readonly replaysLog?: boolean;
}

/** Starts a cluster and its clients, injects the faults, heals the cluster and checks liveness. */
export function runCluster(
  world: World,
  settings: Settings,
  script: readonly Fault[],
  options: Options,
): RunResult {
  return new Run(world, settings, script, options).run();
}

class Run {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #nodes: SimNode[];
  readonly #nemesis: Nemesis;
  readonly #workload: Workload;
  readonly #settings: Settings;
  readonly #script: readonly Fault[];
  readonly #cluster: SimCluster;
  readonly #upgrade: Upgrade | undefined;
  readonly #restores: Restores | undefined;
  #replayed: ReplayedLog | undefined;
  /** The rest of the instances' story. */
  #story: (() => void) | undefined;

  constructor(world: World, settings: Settings, script: readonly Fault[], options: Options) {
    const { defects = {} } = options;
    const oracle = new Oracle(world, settings);
    const configuration = oracle.configurations.current;
    const cluster = new SimCluster(world, settings, oracle, { defects, configuration });
    const { wires } = cluster;
    this.#world = world;
    this.#oracle = oracle;
    this.#settings = settings;
    this.#script = script;
    this.#cluster = cluster;
    this.#nodes = cluster.nodes;
    oracle.watch(wires, this.#nodes);
    for (const id of observersOf(settings)) cluster.add(id, configuration, false);
    const isEnsemble = settings.observers !== undefined;
    const membership = new Membership(world, oracle, this.#nodes, isEnsemble, (id) => {
      const node = cluster.add(id, oracle.configurations.current, true);
      this.#workload.join(node);
      this.#upgrade?.join(node);
      node.start();
    });
    this.#nemesis = new Nemesis({ world, wires, nodes: this.#nodes, membership, oracle, settings });
    if (startsUndisturbed(settings)) {
      watchFirstReads(world, oracle.commands, () => this.#nemesis.struck.size === 0);
    }
    this.#workload = new Workload(world, oracle, this.#nodes, settings, defects);
    this.#upgrade =
      oracle.heldLevel && new Upgrade(this.#nemesis, oracle, oracle.heldLevel, settings);
    if (settings.restores) this.#restores = new Restores(world, oracle, this.#nodes, settings);
    if (options.replaysLog === true) this.#replayed = new ReplayedLog(world, oracle.history);
    this.#nemesis.plan(script);
  }

  run(): RunResult {
    const [world, oracle, settings] = [this.#world, this.#oracle, this.#settings];
    const broken = settings.checksSharing && brokenPromises(world.seed)[0];
    if (settings.checksSharing) oracle.count('scheduler checked');
    if (broken) world.fail(...broken);
    const reached = (node: SimNode | undefined, name: string): void => {
      oracle.probe(node, name);
      if (node !== undefined) this.#nemesis.reached(node, name);
    };
    this.#cluster.probing(reached, () => {
      this.#upgrade?.start();
      for (const node of this.#nodes) node.start();
      this.#workload.start();
      if (settings.work) {
        const [nodes, { members }] = [this.#nodes, this.#workload];
        const finish = beginStory(settings.work, { world, oracle, settings, nodes, members });
        this.#story = () => {
          // The story's end expects runs on time. With the long tail, a commit can take a second.
          this.#cluster.wires.weather.tailShare = 0;
          finish();
        };
      }
      world.run(settings.faultsMs * 1000);
      if (world.violation === undefined) this.#checkLiveness();
      if (world.violation === undefined) this.#replayed?.check(settings);
      if (world.violation === undefined) this.#restores?.run();
    });
    const [counts, marks, { struck }] = [this.#counts(), oracle.probes, this.#nemesis];
    return resultOf(world, { counts, marks, struck, settings, faults: this.#script });
  }

  #checkLiveness(): void {
    this.#upgrade?.settle();
    const isAtRest = new Liveness({
      world: this.#world,
      oracle: this.#oracle,
      nodes: this.#nodes,
      nemesis: this.#nemesis,
      workload: this.#workload,
      settings: this.#settings,
      healed: this.#story,
    }).run();
    if (isAtRest) this.#upgrade?.finish();
  }

  #counts(): Map<string, number> {
    const { commands, streams, tokens, logs, history, versions, counts: seen } = this.#oracle;
    const { configurations } = this.#oracle;
    const counts = new Map(seen);
    counts.set('acknowledged', commands.acknowledged);
    counts.set('failed', commands.refused);
    counts.set('unknown outcome', commands.unknown);
    counts.set('barriers', commands.readIndexes);
    counts.set('terms', logs.elections);
    counts.set('configuration changes', configurations.changes);
    counts.set('entries', history.lastIndex);
    counts.set('transactions', history.transactionCount);
    counts.set('grants', tokens.grants);
    for (const [name, count] of this.#oracle.promises.counts()) counts.set(name, count);
    for (const { name, grants } of this.#oracle.bridgedLocks) counts.set(`${name} grants`, grants);
    counts.set('leases expired', tokens.expiries);
    counts.set('events skipped', streams.skips);
    counts.set('history reads', versions.reads);
    counts.set('history reads compacted', versions.compacted);
    counts.set('handshakes refused', this.#cluster.wires.refusals);
    const sum = (of: (node: SimNode) => number) => this.#nodes.reduce((s, n) => s + of(n), 0);
    counts.set('members', this.#nodes.length);
    counts.set(
      'starts',
      sum(({ starts }) => starts),
    );
    counts.set(
      'crashes',
      sum(({ crashes }) => crashes),
    );
    counts.set(
      'wrong reads',
      sum(({ disk }) => disk.wrongReads),
    );
    return counts;
  }
}
