// The time limits of the rules in rules.ts. One more is a cluster option: `late-request-age`, by
// default 3 s, which is the shortest timeout of the Redis libraries that give up without closing.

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

/** What is read this soon after an adapter resumes a paused socket may have waited in it. */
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
