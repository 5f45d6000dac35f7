// Surveys jobs and groups in the background, for the alarms and the metrics.
import type { Clock, Sliced } from '@lockstep/model';
import type { Metric } from 'prom-client';
import type { Alarm } from '../api.ts';
import { workAlarms } from './alarms.ts';
import { workSeries, workTotals } from './metrics.ts';
import type { WorkSource } from './source.ts';
import { NOTHING, type Survey, surveyWork } from './survey.ts';

/** A survey works for `SLICE_MS` at a time, and then leaves the member alone for `PAUSE_MS`. */
const SLICE_MS = 3;
const PAUSE_MS = 20;
const REST_TICKS = 4;
const FAULT_TICKS = 60;
/** After a long survey the rest is longer, so that surveys take at most a fiftieth of the time. */
const WORK_MS_PER_TICK = 20;

export class WorkMonitor {
  readonly #source: WorkSource;
  readonly #clock: Clock;
  readonly #onFault: (error: unknown) => void;
  #restTicks = 0;
  #seen = NOTHING;
  #alarms: Alarm[] = [];

  /** Clients write what a survey reads, so one that throws must not end every member. */
  constructor(source: WorkSource, clock: Clock, onFault: (error: unknown) => void) {
    this.#onFault = onFault;
    this.#source = source;
    this.#clock = clock;
  }

  /** Call it once a second. Without a quorum the keys may be stale, and another alarm says so. */
  tick(): Alarm[] {
    if (this.#restTicks-- <= 0) {
      this.#restTicks = Infinity;
      this.#advance(surveyWork(this.#source, this.#seen), 0);
    }
    return this.#source.replica.inContact ? this.#alarms : [];
  }

  metrics(): Metric[] {
    return workTotals(this.#current);
  }

  /** Their labels are clients' names, so anonymous callers of a protected member get none. */
  namedMetrics(): Metric[] {
    return workSeries(this.#current);
  }

  readonly #current = (): Survey => (this.#source.replica.inContact ? this.#seen : NOTHING);

  #advance(survey: Sliced<Survey>, spentMs: number): void {
    try {
      this.#slice(survey, spentMs);
    } catch (error) {
      this.#restTicks = FAULT_TICKS;
      this.#onFault(error);
    }
  }

  #slice(survey: Sliced<Survey>, spentMs: number): void {
    const endAt = this.#clock.monotonicMs() + SLICE_MS;
    do {
      const { done, value } = survey.next();
      if (!done) continue;
      [this.#seen, this.#alarms] = [value, workAlarms(value)];
      this.#restTicks = Math.max(REST_TICKS, Math.ceil(spentMs / WORK_MS_PER_TICK));
      return;
    } while (this.#clock.monotonicMs() < endAt);
    this.#clock.setTimer(PAUSE_MS, () => this.#advance(survey, spentMs + SLICE_MS));
  }
}
