import { BinaryReader, type MemberId } from '@lockstep/model';
import { readConfiguration } from '@lockstep/replica';
import type { World } from '../world.ts';
import type { History } from './history.ts';

/** ObserversNeverVote: no fault promotes an initial observer, so each stays a learner. */
export function watchObservers(
  world: World,
  history: History,
  observers: readonly MemberId[],
): void {
  history.listeners.push({
    entry: (index, _term, { configuration }) => {
      if (configuration === undefined) return;
      const { learners } = readConfiguration(new BinaryReader(configuration));
      const changed = observers.find((id) => !learners.includes(id));
      if (changed === undefined) return;
      world.fail('ObserversNeverVote', `observer ${changed} is no learner after entry ${index}`);
    },
  });
}
