// The jobs and groups of the client libraries. Names are spelled like keys, and times are in
// milliseconds since 1970.

export interface JobRunView {
  readonly due: number;
  readonly attempt: number;
  /** `running`, `retrying`, `succeeded`, `failed` or `abandoned`. */
  readonly outcome: string;
  readonly owner: string;
  readonly startedAt: number;
  readonly endedAt?: number | undefined;
}

export interface JobView {
  readonly name: string;
  readonly schedule: string;
  /** `ahead`: an instance with a wrong clock has recorded times that are still to come. */
  readonly state: 'waiting' | 'running' | 'retrying' | 'interrupted' | 'overdue' | 'ahead';
  readonly next: number;
  /** The run that is not finished, and the one that finished last. */
  readonly run?: JobRunView | undefined;
  readonly last?: JobRunView | undefined;
  readonly holder?: { readonly owner: string; readonly token: number } | undefined;
}

export interface InstanceView {
  readonly id: string;
  readonly owner: string;
  readonly value: string;
  /** Its share in the plan. */
  readonly partitions: readonly number[];
}

export interface GroupView {
  readonly name: string;
  readonly partitions: number;
  readonly instances: readonly InstanceView[];
  /** The partitions whose lock nobody holds. */
  readonly unheld: readonly number[];
}

/** `GET /api/work?prefix=`. */
export interface WorkList {
  readonly jobs: readonly JobView[];
  readonly groups: readonly GroupView[];
}
