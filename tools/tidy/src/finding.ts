/** A problem that a check found. */
export interface Finding {
  readonly where: string;
  readonly why: string;
}
