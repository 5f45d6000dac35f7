type Outcome = 'success' | 'error';

/** The outcomes of one check of `/livez` or `/readyz` since the server started. */
interface CheckCount {
  readonly type: string;
  readonly name: string;
  last: Outcome;
  readonly times: Record<Outcome, number>;
}

/** Counts the answers to health checks, for metrics. */
export class HealthCounts {
  /** Answers of `/health`. */
  readonly answers: Record<Outcome, number> = { success: 0, error: 0 };
  readonly #checks = new Map<string, CheckCount>();

  get checks(): readonly CheckCount[] {
    return [...this.#checks.values()];
  }

  checked(type: string, name: string, outcome: Outcome): void {
    const key = `${type}/${name}`;
    const check = this.#checks.get(key) ?? {
      type,
      name,
      last: outcome,
      times: { success: 0, error: 0 },
    };
    this.#checks.set(key, check);
    check.last = outcome;
    check.times[outcome] += 1;
  }
}
