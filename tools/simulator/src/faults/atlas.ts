import type { MemberId } from '@lockstep/model';
import type { SimNode } from '../node.ts';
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

  constructor(world: World, initialMembers: number, damage: Damage) {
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
}
