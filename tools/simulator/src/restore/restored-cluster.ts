import { ETCD, encodeMemberCompact } from '@lockstep/adapter-etcd';
import { encodeWords } from '@lockstep/adapter-redis';
import { BinaryWriter } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { Replica, RestoredStart } from '@lockstep/replica';
import { encodeAdvanceRevision, revisionFloor } from '@lockstep/state-machine';
import { MemberAdapters } from '../adapters/member-adapters.ts';
import { NodeClock } from '../clock.ts';
import { SimCluster } from '../cluster.ts';
import type { RestoredWatch } from '../invariants/restored.ts';
import type { Wires } from '../network.ts';
import type { SimNode } from '../node.ts';
import type { Stream } from '../seed.ts';
import { isNarrow, type Settings } from '../settings.ts';
import { CURRENT, holding } from '../software.ts';
import type { World } from '../world.ts';
import { type Backup, BackupJob } from './backup.ts';
import type { Host } from './lasting-client.ts';
import type { RestoredState } from './restored-disk.ts';
import { readSurvivor, type Survivor } from './survivor.ts';

/** The first election and the first entry fall into this time. */
const FAULTS_MS = 3000;
const REST_MS = 60_000;
/** How far a clock that counts as right may be off. */
export const SKEW_MS = 500;

export interface RestoredClusterOptions {
  readonly world: World;
  readonly settings: Settings;
  readonly state: RestoredState;
  readonly watch: RestoredWatch;
  readonly wallOffsetMs: number;
}

/** As `serve` starts a restored directory. */
const startAfter = (index: number): RestoredStart => ({
  index,
  commands(state, wallMs) {
    const { revision } = revisionFloor(state, wallMs);
    const isCompacted = state.compactedRevision(ETCD) === state.revision;
    return [
      encodeAdvanceRevision(revision),
      ...(isCompacted ? [encodeMemberCompact(revision)] : []),
    ];
  },
});

/** New machines that start on a restored state, under crashes and partitions, and grant locks. */
export class RestoredCluster implements Host {
  readonly world: World;
  readonly #settings: Settings;
  readonly #configuration: Configuration;
  readonly #adapters = new WeakMap<Replica, MemberAdapters>();
  readonly #wires: Wires;
  readonly #stream: Stream;
  readonly #nodes: SimNode[];
  /** Members that have granted a lock since the faults ended. */
  readonly #granting = new Set<SimNode>();
  #faultsEndMs = 0;
  #requests = 0;

  constructor({ world, settings, state, watch, wallOffsetMs }: RestoredClusterOptions) {
    const { configuration, machine } = state;
    this.world = world;
    this.#settings = settings;
    this.#configuration = configuration;
    this.#stream = world.stream('restored cluster');
    const cluster = new SimCluster(world, settings, watch, {
      configuration,
      restored: startAfter(machine.appliedIndex),
      software: watch.heldLevel === undefined ? CURRENT : holding(watch.heldLevel.held),
      newClock: () =>
        new NodeClock(world, 1, 0, wallOffsetMs + this.#stream.between(-SKEW_MS, SKEW_MS)),
    });
    this.#wires = cluster.wires;
    this.#nodes = cluster.nodes;
    for (const node of this.#nodes) state.writeTo(world, node);
    world.afterEvent = () => {
      for (const node of this.#nodes) watch.checkServing(node);
    };
  }

  /** Checks Progress, and returns a backup from the middle of the run. */
  run(): Backup | undefined {
    const [world, stream, nodes] = [this.world, this.#stream, this.#nodes];
    this.#faultsEndMs = world.nowMs + FAULTS_MS;
    // Lasting clients need time to open the sessions that the backup is to hold.
    const backupMs = stream.below(this.#settings.hasLastingClients ? 2 * FAULTS_MS : FAULTS_MS);
    const job = new BackupJob(world, nodes, world.nowMs + backupMs);
    for (const node of nodes) {
      this.#after(stream.pick([0, 0, 1500]), () => node.start());
      this.#acquire(node);
    }
    for (let left = stream.below(6); left > 0; left--) {
      this.#after(stream.below(FAULTS_MS), () => this.#strike(stream.pick(nodes)));
    }
    world.run(this.#faultsEndMs * 1000);
    this.#wires.calm(nodes.map(({ id }) => id));
    const isOver = (): boolean => job.backup !== undefined && this.#granting.size === nodes.length;
    world.run(world.nowUs + REST_MS * 1000, isOver);
    if (!isOver()) world.fail('Progress', `${this.#granting.size} restored members grant locks`);
    return job.backup;
  }

  /**
   * Cuts one member off, often the leader, while the others go on. Then all lose power, and only
   * that member's disk is left.
   */
  loseMajority(): Survivor {
    const [world, stream, nodes] = [this.world, this.#stream, this.#nodes];
    const leader = nodes.find(({ replica }) => replica?.status().role === 'leader');
    const survivor = leader !== undefined && stream.chance(0.6) ? leader : stream.pick(nodes);
    for (const { id } of nodes.filter((node) => node !== survivor)) {
      this.#wires.clog(id, survivor.id);
      this.#wires.clog(survivor.id, id);
    }
    world.run(world.nowUs + stream.below(4 * this.#settings.electionMs) * 1000);
    for (const node of nodes) node.retire();
    return readSurvivor(world, survivor, this.#configuration);
  }

  pick(stream: Stream): MemberAdapters | undefined {
    const node = stream.pick(this.#nodes);
    const { replica } = node;
    if (!node.isUp || replica === undefined) return undefined;
    if (!this.#adapters.has(replica)) {
      this.#adapters.set(replica, new MemberAdapters(this.world, this.#settings, node, replica));
    }
    return this.#adapters.get(replica);
  }

  #strike(node: SimNode): void {
    const [stream, wires] = [this.#stream, this.#wires];
    const other = stream.pick(this.#nodes);
    const forMs = stream.pick([5, 300, 1500]);
    if (other !== node && stream.chance(0.4)) {
      wires.clog(node.id, other.id);
      this.#after(forMs, () => wires.unclog(node.id, other.id));
      return;
    }
    node.crash(stream.chance(0.5));
    this.#after(forMs, () => node.start());
  }

  /** Asks also before the member serves, as a client that reconnects at once does. */
  #acquire(node: SimNode): void {
    this.#after(this.#stream.exponential(100), () => {
      this.#acquire(node);
      const { replica } = node;
      if (!node.isUp || replica === undefined || replica.status().pendingCommands > 4) return;
      if (this.#makesRoom(node)) return;
      const name = `restored:${++this.#requests}`;
      const words = ['LOCK', 'ACQUIRE', name, 'owner', 'PX', '300'];
      const client = { principal: 0, db: 0, client: undefined };
      replica.submit(encodeWords(new BinaryWriter(128), client, words), {
        applied: (outcome) => {
          const isGrant = outcome.kind === 'done' && typeof outcome.result === 'number';
          if (isGrant && this.world.nowMs > this.#faultsEndMs) this.#granting.add(node);
        },
        failed: () => {},
      });
    });
  }

  /** These requests alone fill a narrow link, and a follower on a full link cannot catch up. */
  #makesRoom(node: SimNode): boolean {
    const othersWait = this.#granting.has(node) && this.#granting.size < this.#nodes.length;
    return othersWait && isNarrow(this.#settings.tuning);
  }

  #after(ms: number, run: () => void): void {
    this.world.after(ms * 1000, undefined, 'restored', run);
  }
}
