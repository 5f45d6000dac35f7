import type { Report } from './findings.ts';

export type JobEvent = 'added' | 'started' | 'finished' | 'failed';

/** The jobs of one queue. Each must start once, and finish. */
export class Jobs {
  readonly #events = new Map<string, Set<JobEvent>>();
  readonly #report: Report;

  constructor(report: Report) {
    this.#report = report;
  }

  get areDone(): boolean {
    return this.#open().length === 0;
  }

  /** A job's `added` may come after its other events. */
  note(event: JobEvent, text: string): void {
    const id = text.split(' ')[0]!;
    const events = this.#events.get(id) ?? new Set();
    if (event === 'failed') this.#report('failed-job', text, false);
    if (event === 'started' && events.has(event)) this.#report('repeated-job', id, false);
    this.#events.set(id, events.add(event));
  }

  reportLost(): void {
    for (const [id, events] of this.#open()) {
      this.#report('lost-job', `${id} was only ${[...events].join(' and ')}`, false);
    }
  }

  #open(): [string, Set<JobEvent>][] {
    return [...this.#events].filter(
      ([, events]) => !events.has('finished') && !events.has('failed'),
    );
  }
}
