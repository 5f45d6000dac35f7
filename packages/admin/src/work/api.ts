// Jobs, groups and drains. Names are spelled like keys, times are in milliseconds since 1970, and
// durations are in milliseconds. A tenant sees and changes only what lies under its own prefixes.
// A refused action answers with an `ApiFailure`, whose `hint` is the next step.

/**
 * - `waiting`: for its next time.
 * - `starting`: an instance was given the run, and has not begun. It may wait for the job's lock.
 * - `running`, and `long-running` if that has lasted far longer than usual.
 * - `retrying`: an attempt has failed, and the back-off is not over.
 * - `interrupted`: an attempt was stopped or lost, and is to be repeated.
 * - `paused`: by an operator. While a run goes on, the job has that run's state.
 * - `overdue`: a run should have begun over a minute ago. `instances` may be empty.
 * - `no-instance`: it is not overdue yet, but no instance could run it: none lives, or all are
 *   drained.
 * - `ahead`: a wrong clock has recorded times as done that are still to come.
 */
export type JobState =
  | 'waiting'
  | 'starting'
  | 'running'
  | 'long-running'
  | 'retrying'
  | 'interrupted'
  | 'paused'
  | 'overdue'
  | 'no-instance'
  | 'ahead';

/** One due time, as its newest attempt has left it. */
export interface JobRunView {
  readonly due: number;
  /** How many attempts have begun. It is 0 until the first has. */
  readonly attempt: number;
  /**
   * `given`, `running`, `retrying` or `interrupted`, and in the end `succeeded`, `failed`,
   * `abandoned` or `cancelled`.
   */
  readonly outcome: string;
  readonly owner: string;
  readonly startedAt: number;
  readonly endedAt?: number | undefined;
  readonly token?: number | undefined;
  /** How many attempts have failed. */
  readonly failures?: number | undefined;
  readonly error?: string | undefined;
  readonly exitCode?: number | undefined;
  /** An operator has asked for it. */
  readonly isManual?: true | undefined;
}

/** Both ends are included. */
export interface TimeRange {
  readonly from: number;
  readonly to: number;
}

/** An operator's reason, the caller's address or tenant, and the time. */
export interface OperatorNote {
  readonly reason: string;
  readonly by: string;
  readonly at: number;
}

export interface JobInstanceView {
  readonly id: string;
  readonly owner: string;
  readonly isDrained?: true | undefined;
  /** It has a library of 0.11.0, which decides by itself and obeys no action. */
  readonly isOld?: true | undefined;
}

export interface JobView {
  readonly name: string;
  readonly schedule: string;
  readonly state: JobState;
  readonly next: number;
  /** The run that is not finished, and the one that finished last. */
  readonly run?: JobRunView | undefined;
  readonly last?: JobRunView | undefined;
  /** Who holds the job's lock. That may also be a program that runs no job. */
  readonly holder?: { readonly owner: string; readonly token: number } | undefined;
  /** The live instances, the oldest first. One of 0.11.0 shows only while it runs or queues. */
  readonly instances: readonly JobInstanceView[];
  /** Only libraries of 0.11.0 are known to run it. So it may have instances that do not show. */
  readonly isOld?: true | undefined;
  readonly paused?: OperatorNote | undefined;
  /** The runs that operators have asked for, and that have not been given out yet. */
  readonly requests: readonly ({ readonly due: number } | TimeRange)[];
  /** The times that a restore has skipped. They run only on request. */
  readonly gap?: TimeRange | undefined;
  /** The longest of its last successful attempts. A list has it only while `long-running`. */
  readonly usualMs?: number | undefined;
}

/** An attempt that has ended. */
export interface AttemptView {
  readonly due: number;
  readonly attempt: number;
  /** `stopped` is an instance's clean stop, `lost` a lost hold, `cancelled` an operator's stop. */
  readonly outcome: 'succeeded' | 'failed' | 'stopped' | 'lost' | 'cancelled';
  readonly owner: string;
  readonly token: number;
  readonly startedAt: number;
  readonly endedAt: number;
  readonly error?: string | undefined;
  readonly exitCode?: number | undefined;
  /** The end of what the command printed, if its owner has asked to keep that. */
  readonly output?: string | undefined;
  readonly isManual?: true | undefined;
}

/** `GET /api/job?name=`. It answers 404 if there is no such job. */
export interface JobDetails extends JobView {
  /** The time by which the cluster goes. */
  readonly now: number;
  /** The last 100 attempts that have ended, the newest first. The one that goes on is in `run`. */
  readonly history: readonly AttemptView[];
  /** From the newest instance, if there is one. */
  readonly options?:
    | {
        readonly missed: 'latest' | 'all' | 'none';
        readonly attempts: number;
        readonly backoff: number;
        readonly timeLimit?: number | undefined;
      }
    | undefined;
}

/**
 * `POST /api/job`, which answers with a `JobActionResult`.
 *
 * - `run`: once for now, for the past time `due`, or for each of the schedule's times from `from`
 *   to `to`. It also runs while the job is paused, and never beside another run.
 * - `pause`, `resume`: no scheduled run or retry begins in between. A run that has begun goes on.
 * - `stop`: ends the unfinished run, which is not repeated. With `due`, only the run for that time.
 *   Without `due`, it also drops the waiting `requests`.
 * - `reset`: repairs a job that is `ahead`, and dismisses a `gap`.
 */
export type JobAction = { readonly name: string } & (
  | {
      readonly action: 'run';
      readonly due?: number | undefined;
      readonly from?: number | undefined;
      readonly to?: number | undefined;
      /**
       * The `now` of the view that the caller has read. If such a run was asked for after that, the
       * answer is 409. So the request can be repeated when its answer is lost.
       */
      readonly since?: number | undefined;
    }
  | { readonly action: 'pause'; readonly reason?: string | undefined }
  | { readonly action: 'stop'; readonly due?: number | undefined }
  | { readonly action: 'resume' | 'reset' }
);

export interface ActionResult {
  /** What was done, in a sentence. */
  readonly message: string;
  /** Why it may have no effect yet, such as that no instance lives. */
  readonly warning?: string | undefined;
}

export interface JobActionResult extends ActionResult {
  /** Just after the action. The controller may not have acted on it yet. */
  readonly job: JobView;
}

/**
 * - `warming-up`: it is new, and earns its share step by step.
 * - `serving`.
 * - `silent`: it has not answered the controller, and has lost its share.
 * - `sick`: all its work has failed. It gets a new trial later.
 * - `stand-by`: it is well, and has no partition.
 * - `drained`: by an operator.
 */
/** A `duplicate` has the name of another live instance, which works instead of it. */
export type InstanceState =
  'warming-up' | 'serving' | 'silent' | 'sick' | 'stand-by' | 'duplicate' | 'drained';

export interface InstanceView {
  readonly id: string;
  readonly owner: string;
  readonly value: string;
  /** The name by which it gets its partitions back after a restart. */
  readonly name?: string | undefined;
  readonly state: InstanceState;
  /** Its share in the plan. All lists of partitions ascend. */
  readonly partitions: readonly number[];
  /** The partitions whose lock it really holds. */
  readonly held: readonly number[];
  /** The partitions whose work fails at it, and the last error. */
  readonly failing: readonly number[];
  readonly error?: string | undefined;
  /** It has a library of 0.11.0, which reports no failures. */
  readonly isOld?: true | undefined;
}

/** Partitions that the plan has taken from their holder, and that the holder has not released. */
export interface MoveView {
  /** The owners of the holder and of the next holder. No `to` means that nobody gets them. */
  readonly from: string;
  readonly to?: string | undefined;
  readonly partitions: readonly number[];
}

export interface GroupView {
  readonly name: string;
  readonly partitions: number;
  readonly instances: readonly InstanceView[];
  /** Holders that are no live instance, such as one that is stopping. */
  readonly otherHolders: readonly { readonly owner: string; readonly held: readonly number[] }[];
  /** The partitions whose lock nobody holds. Each of the others is in exactly one `held`. */
  readonly unheld: readonly number[];
  /** The partitions that nobody gets while they wait for the restart of a named instance. */
  readonly reserved: readonly { readonly name: string; readonly partitions: readonly number[] }[];
  readonly moves: readonly MoveView[];
  /** The partitions that have failed wherever they were tried, and so no longer move. */
  readonly failing: readonly number[];
}

export interface DrainView extends OperatorNote {
  /** An owner such as `web-1:412`, a host such as `web-1`, or the name of a group's instance. */
  readonly who: string;
  /** It applies to the jobs and groups whose names begin with this. */
  readonly prefix: string;
  /** In how many jobs and groups it matches a live instance. */
  readonly matches: number;
  /** What it still holds. The drain is complete when both are empty. */
  readonly jobs: readonly string[];
  readonly groups: readonly { readonly name: string; readonly held: number }[];
}

/**
 * `GET /api/work?prefix=&name=&only=`. The lists are in the order of the names. With `only=jobs`,
 * `groups` or `drains`, the other lists are empty. `name` asks for one job or group.
 */
export interface WorkList {
  /** The time by which the cluster goes. */
  readonly now: number;
  readonly jobs: readonly JobView[];
  readonly groups: readonly GroupView[];
  readonly drains: readonly DrainView[];
}

/**
 * `POST /api/drains`, which answers with an `ActionResult`. A drained instance finishes its runs,
 * gives up its partitions, and gets no more of either until `undrain`. Without `prefix`, that
 * applies to all the caller's jobs and groups.
 */
export interface DrainAction {
  readonly action: 'drain' | 'undrain';
  readonly who: string;
  readonly prefix?: string | undefined;
  readonly reason?: string | undefined;
}
