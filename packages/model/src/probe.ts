/**
 * Coverage probes report that a rare branch ran. They never change behaviour, but cost a call, so
 * keep them off hot paths. The simulator counts them, lists those never reached, and times faults
 * by them.
 */
let listener: ((name: string) => void) | undefined;

/**
 * Reports that a rare branch ran. `name`, such as `snapshot installed`, must be a literal that is
 * unique in the source, so that a report can list the probes never reached.
 */
export function probe(name: string): void {
  listener?.(name);
}

/** Sets or removes the listener for coverage probes. Returns the previous one. */
export function listenToProbes(
  next: ((name: string) => void) | undefined,
): ((name: string) => void) | undefined {
  const before = listener;
  listener = next;
  return before;
}
