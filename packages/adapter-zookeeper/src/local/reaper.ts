import type { Clock, ClusterTimeMs, Timer } from '@lockstep/model';
import { type Replica, readIndex } from '@lockstep/replica';
import { reapCommand } from '../procedures/changes.ts';
import { childrenIndex, findNode, NodeMode } from '../state/tree.ts';

const ROUND_MAX = 10_000;

/**
 * Finds empty containers and expired TTL nodes, on the leader only. It only proposes their removal:
 * the procedure checks the condition again at apply.
 */
export class Reaper {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #intervalMs: number;
  #timer: Timer;

  constructor(replica: Replica, clock: Clock, intervalMs: number) {
    this.#replica = replica;
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#timer = this.#arm();
  }

  stop(): void {
    this.#timer.cancel();
  }

  #arm(): Timer {
    return this.#clock.setTimer(this.#intervalMs, () => {
      this.#timer = this.#arm();
      if (this.#replica.status().role !== 'leader') return;
      // The state's time may be old, so get the current cluster time from a read index.
      const reached = ({ clusterMs }: { clusterMs: ClusterTimeMs }) => this.#round(clusterMs);
      readIndex(this.#replica, { reached, failed: () => undefined });
    });
  }

  #round(now: ClusterTimeMs): void {
    const { state } = this.#replica;
    let found = 0;
    for (const path of childrenIndex(state).reapable()) {
      const node = findNode(state, path);
      if (node === undefined || node.children > 0) continue;
      const isOver =
        node.mode === NodeMode.Container ? node.creates !== 0 : now - node.modifiedAt > node.ttlMs;
      if (!isOver) continue;
      this.#replica.submit(reapCommand(path));
      if (++found >= ROUND_MAX) return;
    }
  }
}
