// The replicated state. Every member applies the same commands to it, and gets the same results.
import type { Configuration } from '@lockstep/raft';

export interface State {
  readonly values: Map<string, string>;
  /** Keeps removed members too, so that no id is used twice. */
  readonly addresses: Map<number, string>;
}

export interface Write {
  readonly key: string;
  /** Left out to delete the key. */
  readonly value?: string;
}

export type MemberChange =
  | { readonly kind: 'add'; readonly id: number; readonly address: string }
  | { readonly kind: 'promote' | 'remove'; readonly id: number };

export function applyWrite({ values }: State, { key, value }: Write): void {
  if (value === undefined) values.delete(key);
  else values.set(key, value);
}

/** Returns the next configuration, or the reason for a refusal. A repeated change is harmless. */
export function applyChange(
  { addresses }: State,
  current: Configuration,
  change: MemberChange,
): Configuration | string {
  const { id } = change;
  const isMember = current.voters.includes(id) || current.learners.includes(id);
  const voters = current.voters.filter((other) => other !== id);
  const learners = current.learners.filter((other) => other !== id);
  switch (change.kind) {
    case 'add':
      if (isMember && addresses.get(id) === change.address) return current;
      if (addresses.has(id)) return `id ${id} has been used; choose a new one`;
      addresses.set(id, change.address);
      return { ...current, learners: [...learners, id] };
    case 'promote':
      if (!isMember) return `${id} is not a member; add it first`;
      return { ...current, voters: [...voters, id], learners };
    case 'remove':
      if (!addresses.has(id)) return `${id} is not a member`;
      if (voters.length === 0) return `${id} is the last voter; promote another first`;
      return { ...current, voters, learners };
  }
}
