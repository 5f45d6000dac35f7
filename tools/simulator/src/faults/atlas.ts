import type { MemberId } from '@lockstep/model';
import type { SimNode } from '../node.ts';
import type { Oracle } from '../oracle.ts';
import type { Damage } from '../settings.ts';
import type { World } from '../world.ts';

/** The storage that can be corrupted: the log or the checkpoint. */
export type Medium = 'log' | 'checkpoint';

/**
 * Limits corruption so that a majority keeps a good copy of everything. Before the run, it picks
 * one minority of the initial members for log damage and one for checkpoint damage. With `beyond`,
 * any member may be damaged. Members may then halt permanently, but must never give a wrong answer.
 */
export class Atlas {
  readonly beyond: boolean;
  readonly #victims: Record<Medium, ReadonlySet<MemberId>>;
  readonly #oracle: Oracle;
  /** Members that have lost the end of their log, and how often each had started by then. */
  readonly #lostEnds = new Map<SimNode, number>();

  constructor(world: World, oracle: Oracle, initialMembers: number, damage: Damage) {
    this.#oracle = oracle;
    const stream = world.stream('atlas');
    const minority = Math.floor((initialMembers - 1) / 2);
    this.beyond = damage === 'beyond';
    const ids = Array.from({ length: initialMembers }, (_, at) => at + 1);
    const draw = (): ReadonlySet<MemberId> => {
      if (this.beyond) return new Set(ids);
      return new Set(stream.shuffled(ids).slice(0, minority));
    };
    this.#victims = { log: draw(), checkpoint: draw() };
  }

  mayDamage(node: SimNode, medium: Medium): boolean {
    return this.#victims[medium].has(node.id);
  }

  /**
   * Records that the victim loses the end of its log. Returns false instead if every member that
   * has some write could then have lost it, which is outside the fault model.
   */
  admitLostEnd(victim: SimNode): boolean {
    if (!this.beyond) return true;
    const { configurations, logs } = this.#oracle;
    const lost = new Set([victim.id]);
    for (const [node, starts] of this.#lostEnds) {
      const isRepaired = node.starts > starts && node.replica?.status().health === 'ok';
      if (isRepaired) this.#lostEnds.delete(node);
      else lost.add(node.id);
    }
    const { voters } = configurations.current;
    // A running victim would also lose the writes that it has yet to acknowledge.
    const hasCopy =
      !victim.life.alive && voters.some((id) => !lost.has(id) && logs.covers(id, victim.id));
    // The only voter must notice the damage, and stop.
    if (voters.length > 1 && configurations.isQuorum(lost) && !hasCopy) {
      this.#oracle.count('last copy of a write spared');
      return false;
    }
    this.#lostEnds.set(victim, victim.starts);
    return true;
  }
}
