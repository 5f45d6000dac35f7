// What the counted process and its parent tell each other: one byte each way for each step.

export const CONTROL_FD = 3;

export const Report = { starting: 0, serving: 1 } as const;
/** An idle step is a long one. The count runs from `begin` to `end`. */
export const Order = { idle: 0, work: 1, begin: 2, end: 3 } as const;

export interface Plan {
  /** The build's `apps/lockstep/dist/main.js`. */
  readonly main: string;
  /** Each member's flags. */
  readonly members: readonly (readonly string[])[];
  /** The virtual time of one iteration of the event loop. */
  readonly stepMs: number;
  /** Replaces the build's distance between hash checks. */
  readonly hashCheckEntries: number;
}
