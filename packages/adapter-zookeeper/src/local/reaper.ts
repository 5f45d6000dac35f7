import type { ByteString, Clock, ClusterTimeMs, Timer } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { reapCommand } from '../procedures/changes.ts';
import { childrenIndex, findNode, NodeMode } from '../state/tree.ts';

/** A batch ends at either limit. The next one waits until its commands are applied. */
const BATCH_COMMANDS_MAX = 100;
const BATCH_VISITS_MAX = 2000;

/**
 * Finds empty containers and expired TTL nodes, on the leader only. It only proposes their removal:
 * the procedure checks the condition again at apply.
 */
export class Reaper {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #intervalMs: number;
  #timer: Timer;
  /** The paths that the current round has not visited yet. */
  #paths: Iterator<ByteString> | undefined;

  constructor(replica: Replica, clock: Clock, intervalMs: number) {
    this.#replica = replica;
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#timer = this.#arm();
  }

  stop(): void {
    this.#timer.cancel();
    this.#paths = undefined;
  }

  #arm(): Timer {
    return this.#clock.setTimer(this.#intervalMs, () => {
      this.#timer = this.#arm();
      if (this.#replica.status().role !== 'leader' || this.#paths !== undefined) return;
      // The state's time may be old, so get the current cluster time from a read index.
      const reached = ({ clusterMs }: { clusterMs: ClusterTimeMs }) => this.#round(clusterMs);
      this.#replica.readIndex({ reached, failed: () => undefined });
    });
  }

  #round(now: ClusterTimeMs): void {
    if (this.#paths !== undefined) return;
    const paths = childrenIndex(this.#replica.state).reapable();
    this.#paths = paths.values();
    // With a fixed limit, the parents of locks with unique names would add up until writes fail.
    this.#batch(now, paths.size);
  }

  #batch(now: ClusterTimeMs, left: number): void {
    const found: ByteString[] = [];
    for (let visits = 0; visits < BATCH_VISITS_MAX && found.length < BATCH_COMMANDS_MAX; visits++) {
      const next = found.length < left ? this.#paths?.next() : undefined;
      if (next === undefined || next.done === true) {
        this.#paths = undefined;
        break;
      }
      if (this.#isOver(next.value, now)) found.push(next.value);
    }
    const paths = this.#paths;
    const goOn = (): void => {
      if (paths === undefined) return;
      this.#clock.setTimer(0, () => this.#batch(now, left - found.length));
    };
    if (found.length === 0) goOn();
    for (const path of found) {
      const waiter = path === found.at(-1) ? { applied: goOn, failed: goOn } : undefined;
      this.#replica.submit(reapCommand(path), waiter);
    }
  }

  #isOver(path: ByteString, now: ClusterTimeMs): boolean {
    const node = findNode(this.#replica.state, path);
    if (node === undefined || node.children > 0) return false;
    if (node.mode === NodeMode.Container) return node.creates !== 0;
    return now - node.modifiedAt > node.ttlMs;
  }
}
