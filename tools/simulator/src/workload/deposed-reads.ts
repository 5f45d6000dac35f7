import type { SimNode } from '../node.ts';
import type { Oracle } from '../oracle.ts';
import type { World } from '../world.ts';

const EVERY_US = 50_000;

/**
 * Reads at deposed leaders and their followers, which must not answer. The ordinary clients of
 * these members are soon blocked in writes, so they would rarely read at that moment.
 */
export class DeposedReads {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #nodes: readonly SimNode[];
  #stopped = false;

  constructor(world: World, oracle: Oracle, nodes: readonly SimNode[]) {
    this.#world = world;
    this.#oracle = oracle;
    this.#nodes = nodes;
  }

  start(): void {
    this.#world.after(EVERY_US, undefined, 'deposed-reads', () => {
      if (this.#stopped) return;
      this.#look();
      this.start();
    });
  }

  stop(): void {
    this.#stopped = true;
  }

  #look(): void {
    const leaders = this.#nodes.filter(
      ({ isUp, replica }) => isUp && replica?.raft.role === 'leader',
    );
    if (leaders.length < 2) return;
    const newest = Math.max(...leaders.map(({ replica }) => replica!.raft.term));
    for (const node of this.#nodes) {
      const { replica } = node;
      if (!node.isUp || replica === undefined || replica.raft.term >= newest) continue;
      if (!leaders.some(({ id }) => id === replica.raft.leader)) continue;
      const role = replica.raft.role === 'leader' ? 'a' : 'the follower of a';
      this.#oracle.count(`read at ${role} deposed leader`);
      const done = (): void => {};
      this.#oracle.commands.readIndex(node, replica, done, done);
    }
  }
}
