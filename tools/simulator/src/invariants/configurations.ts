import { BinaryReader, type Index, type MemberId } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import { readConfiguration } from '@lockstep/replica';
import type { History } from './history.ts';

/** The configurations of the canonical history, in the order in which they took effect. */
export class Configurations {
  current: Configuration;
  /** A member that has not applied the latest change still uses this configuration. */
  previous: Configuration;
  changes = 0;
  readonly #all: { readonly index: Index; readonly configuration: Configuration }[] = [];
  changed: () => void = () => {};

  constructor(
    history: History,
    initialMembers: readonly MemberId[],
    observers: readonly MemberId[] = [],
  ) {
    this.current = {
      voters: initialMembers,
      votersOutgoing: [],
      learners: observers,
      learnersNext: [],
      autoLeave: false,
    };
    this.previous = this.current;
    this.#all.push({ index: 0, configuration: this.current });
    history.listeners.push({
      entry: (index, _term, { configuration }) => {
        if (configuration === undefined) return;
        this.previous = this.current;
        this.current = readConfiguration(new BinaryReader(configuration));
        this.#all.push({ index, configuration: this.current });
        this.changes += 1;
        this.changed();
      },
    });
  }

  /** The configuration in effect once `applied` is applied, and the index that set it. */
  at(applied: Index): { readonly index: Index; readonly configuration: Configuration } {
    return this.#all.findLast(({ index }) => index <= applied)!;
  }

  /** The configurations in effect while a member applied from `from` to `to`. */
  within(from: Index, to: Index): Configuration[] {
    const since = this.#all.filter(({ index }) => index > from && index <= to);
    return [this.at(from), ...since].map(({ configuration }) => configuration);
  }

  has(member: MemberId): boolean {
    const { voters, votersOutgoing, learners } = this.current;
    return [voters, votersOutgoing, learners].some((ids) => ids.includes(member));
  }

  /** True if `members` are a quorum of the current or the previous configuration. */
  isQuorum(members: ReadonlySet<MemberId>): boolean {
    return [this.current, this.previous].some((each) => isQuorumOf(each, members));
  }
}

/** A joint configuration needs a majority of each half. */
export function isQuorumOf(
  { voters, votersOutgoing }: Configuration,
  members: ReadonlySet<MemberId>,
): boolean {
  return [voters, votersOutgoing].every(
    (ids) => ids.length === 0 || ids.filter((id) => members.has(id)).length * 2 > ids.length,
  );
}
