// The time limits of the rules in rules.ts. The longer a fault lasts, the more a member does about
// its callers, and each step changes their state. With the default election timeout of 1 s:
//
//    125 ms  FREEZE_MS               Requests that are read afterwards date from the freeze.
//    250 ms  LATE_MS                 A caller that has gone is `departed`.
//    500 ms  UNREACHABLE_ELECTIONS   The leader passes over a silent member's waiters.
//  1 to 2 s  (an election)           Members send their pending commands to the new leader.
//       3 s  LATE_REQUEST_AGE_MS     A Redis caller is `doubted`, although it is connected.
//       3 s  MEMBER_LEASE_ELECTIONS  A silent member's commands are void. Its forwarder.ts sends
//                                    those of waiting callers again, `doubted`, and drops the rest.
//  4 to 5 s  CUT_OFF_ELECTIONS       Redis's outage.ts ends all waits, and disconnects Sentinel's
//                                    clients. Those callers have then gone.
//       7 s  REQUEST_TIMEOUT_MS      A command fails, and its caller has gone. The replica's
//                                    timeouts.ts gives a Redis pipeline up to twice as long.

// ---- a member in a fault ---------------------------------------------------------------------

/** A member that is silent for this many election timeouts is unreachable. */
export const UNREACHABLE_ELECTIONS = 0.5;

/**
 * The default of the option `late-request-age`. It is the shortest timeout of the Redis libraries
 * that give up without closing.
 */
export const LATE_REQUEST_AGE_MS = 3000;

/** A member's lease, in election timeouts. Apply uses it, so a change needs a feature level. */
export const MEMBER_LEASE_ELECTIONS = 3;

/**
 * A Redis port counts as cut off this many election timeouts after its member has noticed the loss
 * of its quorum. That outlasts a split vote, because pools close a connection whose PING fails.
 */
export const CUT_OFF_ELECTIONS = 3;

/** The default of `--request-timeout`. */
export const REQUEST_TIMEOUT_MS = 7000;

// ---- a caller's state ------------------------------------------------------------------------

/**
 * After this long, a caller may have timed out and repeated its request elsewhere. It lies below
 * the timeouts that programs use, and above the time of a healthy commit.
 */
export const LATE_MS = 250;

/** A caller that closes this soon has not timed out and retried: it has sent and exited. */
export const EXIT_MS = 25;

// ---- the date of a request, at its member ----------------------------------------------------

/** A member's loop runs at every tick. After a longer gap, it was not reading its sockets. */
export const FREEZE_MS = LATE_MS / 2;

/** Requests within this time can share one `Arrival`, which saves an object for each. */
export const ARRIVAL_RESOLUTION_MS = 5;

/** The commands of a run travel with one arrival, so they must have arrived this close together. */
export const RUN_SPAN_MS = 25;

/** For at most this long after a paused socket is resumed, its input dates from the pause. */
export const RESUMING_MS = 100;

/** Between two timers of this length, the event loop reads all sockets. */
export const POLL_MS = 5;

/**
 * For at least this long after a thaw, what is read dates from the freeze. A frozen machine's
 * packets may reach its sockets 10 ms after the thaw, and clocks drift.
 */
export const BACKLOG_MS_MIN = 15;

/** Connections that waited to be accepted prolong that time. New ones must not do so for ever. */
export const BACKLOG_MS_MAX = 500;

/** After a freeze of over `LATE_MS`, a member looks for closes this long before it sends again. */
export const SETTLING_MS = 50;

// ---- a member's reports to the leader --------------------------------------------------------

/** How often a member checks its callers. A check visits every pending command. */
export const REPORT_MS = 10;

/** A caller closes before it retries elsewhere. Its first member reports that within this time. */
export const CLOSE_MS = 25;

/** A member's report is up to date for this long. A member that is silent longer may be frozen. */
export const FRESH_MS = LATE_MS / 2;

/** A link that stays slow is never up to date, so its commands wait only this long for that. */
export const LAGGING_MS_MAX = 1000;

// ---- which of two requests is newer, at the leader -------------------------------------------

/** Covers the error in the leader's estimate of another member's clock. */
export const CLOCK_MARGIN_MS = LATE_MS / 2;

/** Each clock may run 10 % fast or slow, so two can differ in speed by almost this part. */
export const CLOCK_DRIFT = 0.25;

/** The margins cover the drift of this much time. An older request is dated further back. */
export const DRIFT_FREE_MS = 1000;
