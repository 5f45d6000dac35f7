// What a hold means, as data. The README has the same two tables.

export type State = 'held' | 'finishing' | 'signalled' | 'expiring' | 'lost' | 'released';

/**
 * `work` is a hold of `withLock` and its siblings. `term` is one of `lead`. `manual` is one that
 * the program releases itself.
 */
export type Kind = 'work' | 'term' | 'manual';

/** `expiry` is when the lease would have ended, had no other hold renewed it. */
export type HoldEvent = 'close' | 'step-down' | 'grace-over' | 'loss' | 'expiry' | 'release';

export interface Meaning {
  /** Whether these two signals have fired. */
  readonly stopping: boolean;
  readonly signal: boolean;
  /** `commit`, `proclaim` and `assertHeld` work, and work that returns now can succeed. */
  readonly isValid: boolean;
  readonly lock: 'renewed' | 'kept' | 'free';
}

export const STATES: Readonly<Record<State, Meaning>> = {
  held: { stopping: false, signal: false, isValid: true, lock: 'renewed' },
  finishing: { stopping: true, signal: false, isValid: true, lock: 'renewed' },
  signalled: { stopping: true, signal: true, isValid: true, lock: 'renewed' },
  expiring: { stopping: true, signal: true, isValid: true, lock: 'kept' },
  lost: { stopping: true, signal: true, isValid: false, lock: 'kept' },
  released: { stopping: true, signal: true, isValid: false, lock: 'free' },
};

const EVENTS: Readonly<Record<HoldEvent, Readonly<Record<Kind, State>>>> = {
  close: { work: 'finishing', term: 'signalled', manual: 'signalled' },
  'step-down': { work: 'finishing', term: 'signalled', manual: 'lost' },
  'grace-over': { work: 'lost', term: 'expiring', manual: 'lost' },
  loss: { work: 'lost', term: 'lost', manual: 'lost' },
  expiry: { work: 'released', term: 'released', manual: 'released' },
  release: { work: 'released', term: 'released', manual: 'released' },
};

const ORDER = Object.keys(STATES);

/** A hold only moves down the table of states. */
export function stateAfter(state: State, event: HoldEvent, kind: Kind): State {
  const next = EVENTS[event][kind];
  return ORDER.indexOf(next) > ORDER.indexOf(state) ? next : state;
}
