import type { Index, Revision } from '@lockstep/model';
import { FEATURE_LEVEL_FLOOR } from '@lockstep/model';
import { HeldLevel } from '../invariants/held-level.ts';
import { RestoredWatch } from '../invariants/restored.ts';
import type { SimNode } from '../node.ts';
import type { Oracle } from '../oracle.ts';
import type { Stream } from '../seed.ts';
import { isNarrow, type Settings } from '../settings.ts';
import { World } from '../world.ts';
import { type Backup, BackupJob } from './backup.ts';
import { type LastingClient, lastingClients } from './lasting-client.ts';
import { RestoredCluster, SKEW_MS } from './restored-cluster.ts';
import { RestoredState } from './restored-disk.ts';
import type { Survivor } from './survivor.ts';

/** The simulator's clocks show a time before the floor's epoch. With this offset they are right. */
const RIGHT_CLOCK_MS = 1e11;
/** A `--bump-revision` that puts a cluster far above the floor. */
const LARGE_BUMP = 1e13;

interface Saved {
  readonly backup: Backup;
  hashAt(index: Index): string | undefined;
}

/**
 * Saves a backup during the run. Afterwards the cluster is lost, and an operator restores it
 * several times in a row: from that backup, or from one of a restored cluster, or with `recover`
 * on its survivor. Each new cluster has a world of its own, so only the lasting clients carry over.
 */
export class Restores {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #settings: Settings;
  readonly #stream: Stream;
  readonly #job: BackupJob;
  readonly #saved: Saved[] = [];
  readonly #clients: readonly LastingClient[];
  /** What is left of the last cluster. */
  #survivor: Survivor | undefined;
  /** The highest revision of any cluster so far. */
  #issued: Revision = 0;
  #elapsedMs = 0;
  #isBumped = false;

  constructor(world: World, oracle: Oracle, nodes: readonly SimNode[], settings: Settings) {
    this.#world = world;
    this.#oracle = oracle;
    this.#settings = { ...settings, setsFirstLevel: true, carelessClients: 0 };
    this.#stream = world.stream('restore operator');
    const perKind = isNarrow(settings.tuning) ? 1 : 3;
    const count = (what: string): void => oracle.count(what);
    this.#clients = settings.hasLastingClients ? lastingClients(perKind, count) : [];
    this.#job = new BackupJob(world, nodes, this.#stream.below(settings.faultsMs));
    oracle.history.listeners.push({
      transaction: ({ revision }) => {
        this.#issued = Math.max(this.#issued, revision);
      },
    });
  }

  run(): void {
    const { backup } = this.#job;
    if (backup === undefined) return;
    this.#saved.push({ backup, hashAt: (index) => this.#oracle.history.hashAt(index) });
    // Lasting clients start in the first restored cluster, so they get one more.
    const count = (this.#settings.restores ?? 0) + (this.#settings.hasLastingClients ? 1 : 0);
    for (let i = 0; i < count && this.#world.violation === undefined; i++) {
      const world = new World(this.#stream.u32(), this.#world.tracer);
      if (this.#survivor && this.#stream.chance(0.4)) this.#recover(world, this.#survivor);
      else this.#restore(world, i === 0);
      this.#world.note(`restored ${world.digest}`);
      const { violation } = world;
      if (violation)
        this.#world.fail(violation.invariant, `restore ${i + 1}: ${violation.message}`);
    }
  }

  #restore(world: World, isFirst: boolean): void {
    const [stream, settings] = [this.#stream, this.#settings];
    const saved = stream.pick(this.#saved);
    // A fixed step protects only against the source, so only the first restore may rely on it.
    const way = isFirst ? stream.pick(['clock', 'clock', 'wrong clock', 'bump']) : 'clock';
    // An older backup does not know of a bump, so the operator must pass the highest token.
    const isOutdated = this.#isBumped && saved !== this.#saved.at(-1);
    const bump = way === 'bump' ? LARGE_BUMP : isOutdated ? this.#issued : 0;
    this.#isBumped ||= bump > 0;
    const source = saved === this.#saved[0] ? 'the first cluster' : 'a restored cluster';
    this.#oracle.count(`restored from ${source}`);

    const state = new RestoredState(saved.backup, settings);
    const { appliedIndex, revision } = state.machine;
    world.trace(() => `restores revision ${revision} of ${source}: ${way}, bump ${bump}`);
    if (state.machine.stateHash() !== saved.hashAt(appliedIndex)) {
      world.fail('BackupWhole', `the backup at index ${appliedIndex} is not the cluster's state`);
    }
    const watch = this.#watch(world, state);
    state.convert(stream.pick([1, 3, 3]), bump, watch.sink('the restore'));
    this.#serve(world, state, watch, way === 'wrong clock' ? 0 : RIGHT_CLOCK_MS);
  }

  #recover(world: World, survivor: Survivor): void {
    this.#oracle.count('recovered from a survivor');
    const state = new RestoredState(survivor.checkpoint, this.#settings, survivor.localUndone);
    state.replay(survivor);
    world.trace(() => `recovers revision ${state.machine.revision} of member ${survivor.member}`);
    const watch = this.#watch(world, state);
    state.recover(survivor, watch.sink('the recovery'));
    this.#serve(world, state, watch, RIGHT_CLOCK_MS);
  }

  #watch(world: World, { machine }: RestoredState): RestoredWatch {
    const watch = new RestoredWatch(world, machine.revision, this.#issued);
    if (machine.featureLevel <= FEATURE_LEVEL_FLOOR && this.#stream.chance(0.5))
      watch.heldLevel = new HeldLevel(world, this.#settings);
    return watch;
  }

  #serve(world: World, state: RestoredState, watch: RestoredWatch, clockMs: number): void {
    if (world.violation !== undefined) return;
    watch.hashes.set(state.machine.appliedIndex, state.machine.stateHash());
    const [settings, wallOffsetMs] = [this.#settings, clockMs + this.#elapsedMs];
    const cluster = new RestoredCluster({ world, settings, state, watch, wallOffsetMs });
    for (const client of this.#clients) client.moveTo(cluster);
    const backup = cluster.run();
    if (world.violation !== undefined) return;
    if (settings.hasLastingClients) this.#survivor = cluster.loseMajority();
    if (backup !== undefined) this.#saved.push({ backup, hashAt: (at) => watch.hashes.get(at) });
    this.#issued = Math.max(this.#issued, watch.highest);
    this.#elapsedMs += world.nowMs + 4 * SKEW_MS;
  }
}
