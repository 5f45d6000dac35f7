import type { Report } from './findings.ts';

export type JobEvent = 'added' | 'started' | 'finished' | 'failed' | 'dropped';

/** The jobs of one queue. Each must start once, and finish. */
export class Jobs {
  readonly #events = new Map<string, Set<JobEvent>>();
  /** A restart excuses that these are lost, or run once more. */
  readonly #excused = { dropped: new Set<string>(), started: new Set<string>() };
  readonly #report: Report;

  constructor(report: Report) {
    this.#report = report;
  }

  get areDone(): boolean {
    return this.#open().every(([id]) => this.#excused.dropped.has(id));
  }

  /** A job's `added` may come after its other events. */
  note(event: JobEvent, text: string, isExcused = false): void {
    const id = text.split(' ')[0]!;
    const events = this.#events.get(id) ?? new Set();
    if (event === 'failed') this.#report('failed-job', text, false);
    if (event === 'started' && events.has(event))
      this.#report('repeated-job', id, this.#excused.started.delete(id));
    else if (isExcused && (event === 'started' || event === 'dropped'))
      this.#excused[event].add(id);
    this.#events.set(id, events.add(event));
  }

  reportLost(): void {
    for (const [id, events] of this.#open()) {
      this.#report(
        'lost-job',
        `${id} was only ${[...events].join(' and ')}`,
        this.#excused.dropped.has(id),
      );
    }
  }

  #open(): [string, Set<JobEvent>][] {
    return [...this.#events].filter(
      ([, events]) => !events.has('finished') && !events.has('failed'),
    );
  }
}
