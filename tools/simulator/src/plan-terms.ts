// The terms in which settings describe a run of callers, of instances or of the backup.

export const AIMED_KINDS = [
  'cut',
  'cut and reset',
  'mute',
  'deaf',
  'reset',
  'storm',
  'freeze',
  'freeze the others',
  'stuck disk',
  'kill',
  'failover',
] as const;
/**
 * Two more are too short to cause an election. A `pause` is a freeze. A `jam` holds up all frames
 * to the leader, so that a request and its retry arrive together, the retry first.
 */
export type AimedKind = (typeof AIMED_KINDS)[number] | 'pause' | 'jam';

/**
 * What contenders and writers do. `spreads`: they connect in any of the ways. `floods`: they send
 * requests behind a backlog of their own, and work takes time. `silent`: they time out unseen.
 * `just misses`: their time limit ends within milliseconds of the fault.
 */
export type Habit = 'spreads' | 'floods' | 'silent' | 'just misses';

export const HARMS = ['lost', 'cut', 'rotted'] as const;
/** Files become unreadable, or the target cuts every snapshot. */
export const LASTING = ['sealed', 'cutting'] as const;
const OUTAGES = ['down', 'full', 'unreadable', 'locked', 'late', 'hung', 'reply lost'] as const;
export const BACKUP_KINDS = [...HARMS, ...OUTAGES, 'kill', 'kill all', 'isolate', 'copy'] as const;
export type BackupKind = (typeof BACKUP_KINDS)[number];

/** The times of a simulated backup. The hour of the read-back is shortened. */
export interface Schedule {
  readonly snapshotIntervalMs: number;
  readonly retentionMs: number;
  readonly readWithinMs: number;
}

/** The first two go through the faults. The others begin in a healthy cluster. */
export type Story =
  | 'jobs'
  | 'groups'
  | 'crash-loop'
  | 'hung-instance'
  | 'failing-instance'
  | 'failing-partition'
  | 'small-groups'
  | 'replacement'
  | 'named-restart';
