// What happens to a late request.
//
// A caller can give a request up, repeat it at another member, and go on. The first request still
// exists, and linearizability lets it take effect at any later time. If it is a release, it then
// ends the caller's next hold, and the lock gets a second holder:
//
//     0 ms  Member 1 freezes. A program sends it `DEL lock`.
//   400 ms  The program times out, closes, and repeats `DEL lock` at member 2.
//   450 ms  It takes the lock again. Every member remembers that hold as a recent change.
//   900 ms  Member 1 thaws, and reads the first `DEL` and the close. It dates the request at 0 ms.
//   950 ms  It reports the caller's state to the leader, and then sends the command.
//   951 ms  The leader lists in the log entry what has changed since 0 ms: the new hold.
//   955 ms  Apply runs the `DEL`, sees that it ends a listed hold, and undoes it.
//
// Had the program still been waiting, its `DEL` would have been applied, as on the originals.
//
// So there are three steps. The request's member, its *origin*, finds the `callerState`. The leader
// may wait for a report of that state, and lists the newer changes. Apply looks up the command's
// effects in `VERDICTS`. In the replica, caller-reports.ts does the first step, and
// unlisted-changes.ts says which changes are newer. docs/internals/late-requests.md has the rest.
import { EXIT_MS, LATE_MS } from './time-limits.ts';

export type CallerState =
  /** Nothing suggests that it has given up. */
  | 'waiting'
  /** It may have given up and retried, or it may still want its answer. */
  | 'doubted'
  /**
   * It has gone, and its request is late. But that has only waited behind others in a healthy
   * member, or later commands rely on it.
   */
  | 'departed'
  /** It has gone, and a freeze, an outage or a slow commit has delayed its request. */
  | 'departed-in-fault';

/** What an origin knows of the caller of a command that is not applied yet. */
export interface CallerSigns {
  /** The time since the request arrived. */
  readonly ageMs: number;
  /** It has cancelled or passed its deadline, or its connection is closed. */
  readonly isGone: boolean;
  /** It has closed only its own side, and still accepts replies. */
  readonly isReading: boolean;
  /**
   * It may have given up without a sign. Its Redis request is older than `late-request-age`. Or the
   * origin was away for so long that its own lease has ended, which voids its pending commands. It
   * sends those of waiting callers again, with their first arrival.
   */
  readonly mayHaveLeftUnseen: boolean;
  /** The origin has been frozen, cut off or slow to commit since the request arrived. */
  readonly hasMetFault: boolean;
  /** Its client has not closed, and has sent a later write that would be applied without it. */
  readonly wouldLeaveHole: boolean;
}

export function callerState(signs: CallerSigns): CallerState {
  const { ageMs, isGone, isReading } = signs;
  if (!isGone) return signs.mayHaveLeftUnseen ? 'doubted' : 'waiting';
  if (ageMs <= EXIT_MS) return 'waiting';
  if (ageMs <= LATE_MS || isReading) return 'doubted';
  return signs.hasMetFault && !signs.wouldLeaveHole ? 'departed-in-fault' : 'departed';
}

export const hasDeparted = (state: CallerState): boolean =>
  state === 'departed' || state === 'departed-in-fault';

/**
 * Whether the leader lets a command wait until its origin's report is up to date. The log may
 * already have the retry of a command that is over `LATE_MS` old, while the news of its caller's
 * close is still on its way.
 */
export const awaitsReport = (state: CallerState, isLate: boolean): boolean =>
  isLate || state !== 'waiting';

/** What a command can do to others. *Newer* means: made since its request arrived. */
export type Effect =
  /** It ends or shortens a newer hold. */
  | 'endsHold'
  /** It overwrites or deletes a newer value. A push or an increment builds on that value. */
  | 'replacesValue'
  /** It takes a lock, permit or job, which nobody would give back. */
  | 'takes';

/**
 * A command is undone if any of its effects says so. One without these effects is always applied,
 * so a program can send its result and its release, and exit. Old log entries replay by this
 * table: a change needs a feature level.
 *
 * A connection's commands apply *without a hole*. Otherwise `SET n 10 NX`, `DECR n` could leave -1.
 *
 * - If the client has closed, an undone command takes all later ones with it. The exception is a
 *   plain overwrite that gives way to a newer one of the same value: the result is the same as if
 *   both had been applied in order. A later command that builds on that value is undone.
 * - Otherwise the later commands are applied, because they may be unrelated tasks that share the
 *   connection. So a command that others follow is undone only if it has lost to a newer hold or
 *   value, and never for what it takes. It then counts as applied before the newer one.
 */
const VERDICTS: Record<CallerState, Record<Effect, 'apply' | 'undo'>> = {
  waiting: { endsHold: 'apply', replacesValue: 'apply', takes: 'apply' },
  doubted: { endsHold: 'undo', replacesValue: 'apply', takes: 'apply' },
  departed: { endsHold: 'undo', replacesValue: 'undo', takes: 'apply' },
  'departed-in-fault': { endsHold: 'undo', replacesValue: 'undo', takes: 'undo' },
};

export const undoes = (state: CallerState, effect: Effect): boolean =>
  VERDICTS[state][effect] === 'undo';
