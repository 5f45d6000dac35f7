import type { Index, Revision } from '@lockstep/model';
import { HeldLevel } from '../invariants/held-level.ts';
import { RestoredWatch } from '../invariants/restored.ts';
import type { SimNode } from '../node.ts';
import type { Oracle } from '../oracle.ts';
import type { Stream } from '../seed.ts';
import { oldLevelOf, type Settings } from '../settings.ts';
import { World } from '../world.ts';
import { type Backup, BackupJob } from './backup.ts';
import { RestoredCluster, SKEW_MS } from './restored-cluster.ts';
import { RestoredState } from './restored-disk.ts';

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
 * several times in a row: from that backup, or from one of a restored cluster. Each new cluster has
 * a world of its own, so nothing of the earlier ones runs.
 */
export class Restores {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #settings: Settings;
  readonly #stream: Stream;
  readonly #job: BackupJob;
  readonly #saved: Saved[] = [];
  /** The highest revision of any cluster so far. */
  #issued: Revision = 0;
  #elapsedMs = 0;
  #isBumped = false;

  constructor(world: World, oracle: Oracle, nodes: readonly SimNode[], settings: Settings) {
    this.#world = world;
    this.#oracle = oracle;
    this.#settings = { ...settings, setsFirstLevel: true, carelessClients: 0 };
    this.#stream = world.stream('restore operator');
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
    const count = this.#settings.restores ?? 0;
    for (let i = 0; i < count && this.#world.violation === undefined; i++) {
      const world = new World(this.#stream.u32(), this.#world.tracer);
      this.#restore(world, i === 0);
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
    const { appliedIndex, revision, featureLevel } = state.machine;
    world.trace(() => `restores revision ${revision} of ${source}: ${way}, bump ${bump}`);
    if (state.machine.stateHash() !== saved.hashAt(appliedIndex)) {
      world.fail('BackupWhole', `the backup at index ${appliedIndex} is not the cluster's state`);
    }
    const watch = new RestoredWatch(world, revision, this.#issued);
    if (featureLevel <= oldLevelOf(settings) && stream.chance(0.5))
      watch.heldLevel = new HeldLevel(world, settings);
    state.convert(stream.pick([1, 3, 3]), bump, watch.sink('the restore'));
    if (world.violation !== undefined) return;
    watch.hashes.set(state.machine.appliedIndex, state.machine.stateHash());

    const wallOffsetMs = (way === 'wrong clock' ? 0 : RIGHT_CLOCK_MS) + this.#elapsedMs;
    const backup = new RestoredCluster({ world, settings, state, watch, wallOffsetMs }).run();
    if (backup !== undefined) this.#saved.push({ backup, hashAt: (at) => watch.hashes.get(at) });
    this.#issued = Math.max(this.#issued, watch.highest);
    this.#elapsedMs += world.nowMs + 4 * SKEW_MS;
  }
}
