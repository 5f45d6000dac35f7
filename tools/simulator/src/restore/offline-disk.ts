import type { CheckpointStore, FileSystem } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import { type LogState, type LogStore, openWal } from '@lockstep/storage';
import { schedulerOf } from '../clock.ts';
import { CLUSTER, type SimNode } from '../node.ts';
import { beginLife, type Life, type World } from '../world.ts';

/** The disk of a stopped member, as an offline command uses it. Each call runs the world. */
export class OfflineDisk {
  readonly files: FileSystem;
  readonly #world: World;
  readonly #node: SimNode;
  readonly #life: Life;

  constructor(world: World, node: SimNode) {
    this.#world = world;
    this.#node = node;
    this.#life = beginLife(node.id);
    node.disk.serve(this.#life);
    this.files = node.disk.files.mount();
  }

  call<T>(run: (done: (error?: { message: string }, value?: T) => void) => void): T {
    const results: T[] = [];
    run((error, value) => {
      if (error !== undefined) throw new Error(`the restore fails: ${error.message}`);
      results.push(value as T);
    });
    while (results.length === 0) this.step();
    return results[0]!;
  }

  step(): void {
    if (!this.#world.step(Number.POSITIVE_INFINITY)) throw new Error('the restore hangs');
  }

  openCheckpoint(name: string, isNew: boolean): CheckpointStore {
    return this.call((done) => this.#node.disk.checkpoints.mount().open(name, isNew, done));
  }

  openLog(configuration: Configuration): [LogStore, LogState] {
    const [life, { id, clock }] = [this.#life, this.#node];
    const ports = { scheduler: schedulerOf(this.#world, life), clock: clock.clockOf(life) };
    const open = openWal(this.files, { ...ports, segmentBytes: 4096, firstSegmentBytes: 4096 });
    const handlers = { failed: () => {}, available: () => {}, space: () => {} };
    return this.call((done) =>
      open({ cluster: CLUSTER, member: id }, configuration, handlers, (error, log, state) =>
        done(error, [log, state]),
      ),
    );
  }

  close(): void {
    this.#life.alive = false;
  }
}
