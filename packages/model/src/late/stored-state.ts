// A log entry stores the state of a judged run's callers as two flags.
import type { CallerState } from './rules.ts';

interface StoredState {
  readonly hasDeparted: boolean;
  readonly mayTake?: boolean | undefined;
}

export function storedState(state: CallerState): StoredState {
  if (state === 'departed') return { hasDeparted: true, mayTake: true };
  return { hasDeparted: state === 'departed-in-fault' };
}

/** A run whose callers wait is not judged, so its flags are not read. */
export function judgedState({ hasDeparted, mayTake }: StoredState): CallerState {
  if (!hasDeparted) return 'doubted';
  return mayTake ? 'departed' : 'departed-in-fault';
}
