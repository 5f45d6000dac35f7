/**
 * The feature level says what a cluster may write. It is replicated and never lowered.
 * The leader raises it once every member, including learners, has announced a higher one.
 * Until then nothing newer is written, so a member can still roll back to older software.
 * A member can hold the level: it then rises only when an operator finalizes the upgrade.
 * A new cluster does not wait for members that have not started: its first entry sets the level.
 *
 * 1. The first release.
 * 2. Adding members, tombstones of removed ones, joint configurations; the procedures and options
 *    for users and quotas; Redis's collection commands.
 * 3. Lifetimes and wake times in lock notes, shared positions in lock queues, LOCK
 *    FENCES, KEEP and FORCE TOKEN, the option redis-future-tokens; members' memory limits and the
 *    undoing of transactions that grow a full store; deadlines on dropped Redis collections;
 *    subscriber counts; free scans in etcd transactions; observers, peer address hints and
 *    ZooKeeper's server lines in member records. docs/internals/formats.md has the list.
 * 4. Bridged locks queue or refuse whatever could be a claim; tenants; Consul's services; Redis
 *    forwarding; durable notices.
 * 5. Lists in a Redis cut-over's plan; tenants' databases and shares; what a restore undid.
 * 6. Not released yet. Entries that mark late runs and unreachable members.
 *
 * A new procedure, version of a procedure or option names its level as `since`, a command of Redis
 * as `level`. Code that writes other new things (kinds of entries, frames, checkpoint rows)
 * checks `StateView.featureLevel` first.
 */
export const FEATURE_LEVEL = 6;

/** Oldest level at which this software can take part. */
export const FEATURE_LEVEL_OLDEST = 1;

/** From this feature level on, a late request cannot shorten a lock's lifetime. */
export const LATE_REQUESTS_LEVEL = 3;

/** From this feature level on, apply bounds or charges everything that tenants share. */
export const TENANT_SHARES_LEVEL = 5;

/** From this feature level on, entries can mark runs as late and members as unreachable. */
export const OVERTAKING_LEVEL = 6;
