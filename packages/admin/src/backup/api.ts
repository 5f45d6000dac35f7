/** A state that the backup can restore. */
export interface BackupPoint {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly revision: number;
}

/** The continuous backup, as one member sees it. */
export interface BackupView {
  readonly target: string;
  readonly encrypted: boolean;
  /** The name of the member that uploads. */
  readonly uploader: string;
  /** The folder in the target. Absent until a member has reached the target. */
  readonly timeline?: string | undefined;
  /**
   * Every point from `oldest` to `newest` can be restored, unless `unchecked` is set. These three
   * are absent until the first snapshot is stored, and while damage is not repaired.
   */
  readonly oldest?: BackupPoint | undefined;
  readonly snapshot?: BackupPoint | undefined;
  readonly newest?: BackupPoint | undefined;
  /** The age of the oldest change that is not stored; 0 if there is none. */
  readonly behindMs: number;
  readonly behindRevisions: number;
  /** Why this member's last attempt failed, and how many have failed since it started. */
  readonly failure?: string | undefined;
  readonly failures: number;
  /** What this member does not share with the uploader. */
  readonly differs?: 'target' | 'keys' | undefined;
  /** The names of connected members that run no backup. */
  readonly without: readonly string[];
  /** When the newest point's pieces were last listed, and last read back, in ms since 1970. */
  readonly checkedAt?: number | undefined;
  readonly readBackAt?: number | undefined;
  /** Those checks were not made yet, or not in time. */
  readonly unchecked?: 'pending' | 'overdue' | undefined;
  /** The last damage that a check has found, as far as a running member remembers. */
  readonly damage?: { readonly at: number; readonly reason: string } | undefined;
}
