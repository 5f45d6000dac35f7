/** A released test that must fail on this build. */
export interface Difference {
  readonly releases: readonly string[];
  readonly file: string;
  /** The full name, with ` > ` after each suite. */
  readonly test: string;
  /** Part of the message, so that another failure of the same test is not excused. */
  readonly error: string;
  readonly reason: 'corrected result' | 'rule for late requests' | 'version or level' | 'internals';
  readonly why: string;
}

export type Failure = Pick<Difference, 'file' | 'test' | 'error'>;

const explains = (listed: Difference, { file, test, error }: Failure): boolean =>
  listed.file === file && listed.test === test && error.includes(listed.error);

const show = ({ file, test, error }: Failure): string => `${file}: ${test}\n  ${error}`;

/** Where the failures of a run and the list disagree. */
export function disagreements(
  failures: readonly Failure[],
  listed: readonly Difference[],
): string[] {
  const unlisted = failures.filter((failure) => !listed.some((one) => explains(one, failure)));
  const absent = listed.filter((one) => !failures.some((failure) => explains(one, failure)));
  return [
    ...unlisted.map((one) => `Not listed: ${show(one)}`),
    ...absent.map((one) => `Listed, but did not occur: ${show(one)}`),
  ];
}
