import { createHistogram, type Histogram, performance } from 'node:perf_hooks';
import type { Clock } from '@lockstep/model';
import { Gauge, type Registry } from 'prom-client';

/** A member wakes at this interval anyway. A stall can look shorter by up to that much. */
const SAMPLE_MS = 50;

/** The series of prom-client's own monitor, whose timer would wake an idle member. In ns. */
const STATISTICS: Readonly<Record<string, (delays: Histogram) => number>> = {
  min: (delays) => delays.min,
  max: (delays) => delays.max,
  mean: (delays) => delays.mean,
  stddev: (delays) => delays.stddev,
  p50: (delays) => delays.percentile(50),
  p90: (delays) => delays.percentile(90),
  p99: (delays) => delays.percentile(99),
};

/** Measures how late a periodic timer fires. */
export class EventLoopDelay {
  readonly #delays = createHistogram();
  #sampledMs = performance.now();
  #longestMs = 0;

  constructor(clock?: Clock) {
    if (clock?.every === undefined) setInterval(this.#sample, SAMPLE_MS).unref();
    else clock.every(SAMPLE_MS, this.#sample);
  }

  /** The longest delay since the last call. */
  takeLongestMs(): number {
    const longestMs = this.#longestMs;
    this.#longestMs = 0;
    return longestMs;
  }

  /** Replaces the `nodejs_eventloop_lag_*_seconds` series. Each scrape starts a new sample. */
  register(registry: Registry): void {
    const delays = this.#delays;
    const statistics = Object.entries(STATISTICS);
    const collect = (): void => {
      for (const [i, [, read]] of statistics.entries()) {
        gauges[i]!.set(delays.count === 0 ? 0 : read(delays) / 1e9);
      }
      delays.reset();
    };
    const gauges = statistics.map(([statistic], i) => {
      const name = `nodejs_eventloop_lag_${statistic}_seconds`;
      registry.removeSingleMetric(name);
      const help = `Event-loop delay since the last scrape: ${statistic}.`;
      return new Gauge({ name, help, registers: [registry], ...(i === 0 && { collect }) });
    });
  }

  readonly #sample = (): void => {
    const nowMs = performance.now();
    const lateMs = nowMs - this.#sampledMs - SAMPLE_MS;
    this.#sampledMs = nowMs;
    this.#longestMs = Math.max(this.#longestMs, lateMs);
    this.#delays.record(Math.max(1, Math.round(lateMs * 1e6)));
  };
}
