import type { Report } from './findings.ts';

export type JobEvent = 'added' | 'started' | 'finished' | 'failed' | 'dropped';

/** The jobs of one queue. Each must start once, and finish. */
export class Jobs {
  readonly #events = new Map<string, Set<JobEvent>>();
  /** Their workers lost them in a restart, in a way that the original shows too. */
  readonly #excused = new Set<string>();
  readonly #report: Report;

  constructor(report: Report) {
    this.#report = report;
  }

  get areDone(): boolean {
    return this.#open().every(([id]) => this.#excused.has(id));
  }

  /** A job's `added` may come after its other events. */
  note(event: JobEvent, text: string, isExcused = false): void {
    const id = text.split(' ')[0]!;
    const events = this.#events.get(id) ?? new Set();
    if (isExcused) this.#excused.add(id);
    if (event === 'failed') this.#report('failed-job', text, false);
    if (event === 'started' && events.has(event)) this.#report('repeated-job', id, false);
    this.#events.set(id, events.add(event));
  }

  reportLost(): void {
    for (const [id, events] of this.#open()) {
      this.#report(
        'lost-job',
        `${id} was only ${[...events].join(' and ')}`,
        this.#excused.has(id),
      );
    }
  }

  #open(): [string, Set<JobEvent>][] {
    return [...this.#events].filter(
      ([, events]) => !events.has('finished') && !events.has('failed'),
    );
  }
}
