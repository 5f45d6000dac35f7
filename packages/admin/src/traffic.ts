import { LATENCY_BOUNDS_MS, type RequestMeter } from '@lockstep/replica';
import type { Traffic } from './api.ts';

/** One protocol's requests at one member in the last second. */
export interface TrafficSample {
  readonly perSecond: number;
  /** As `RequestMeter.buckets`. Unlike percentiles, buckets can be summed across members. */
  readonly buckets: readonly number[];
}

export type TrafficSamples = Readonly<Record<string, TrafficSample>>;

/** Turns the running totals of request meters into rates. */
export class TrafficSampler {
  readonly #before = new Map<string, { requests: number; buckets: readonly number[] }>();

  sample(meters: ReadonlyMap<string, RequestMeter>, elapsedMs: number): TrafficSamples {
    const samples: Record<string, TrafficSample> = {};
    for (const [protocol, meter] of meters) {
      const before = this.#before.get(protocol);
      const perSecond = ((meter.requests - (before?.requests ?? 0)) * 1000) / elapsedMs;
      const buckets = meter.buckets.map((count, i) => count - (before?.buckets[i] ?? 0));
      samples[protocol] = { perSecond, buckets };
      this.#before.set(protocol, { requests: meter.requests, buckets: [...meter.buckets] });
      meter.pace(perSecond);
    }
    return samples;
  }
}

/** The traffic of several members together, by protocol. */
export function totalTraffic(members: readonly TrafficSamples[]): Record<string, Traffic> {
  const protocols = new Set(members.flatMap((samples) => Object.keys(samples)));
  return Object.fromEntries(
    [...protocols].map((name) => [name, total(members.flatMap((samples) => samples[name] ?? []))]),
  );
}

function total(samples: readonly TrafficSample[]): Traffic {
  const requestsPerSecond = Math.round(sum(samples.map(({ perSecond }) => perSecond)));
  const buckets = Array.from({ length: LATENCY_BOUNDS_MS.length + 1 }, (_, i) =>
    sum(samples.map((sample) => sample.buckets[i] ?? 0)),
  );
  if (sum(buckets) === 0) return { requestsPerSecond };
  return { requestsPerSecond, p50Ms: quantile(buckets, 0.5), p99Ms: quantile(buckets, 0.99) };
}

/** Interpolates within the bucket, as Prometheus does. */
function quantile(buckets: readonly number[], share: number): number {
  let rank = share * sum(buckets);
  for (const [i, upperMs] of LATENCY_BOUNDS_MS.entries()) {
    const count = buckets[i]!;
    const lowerMs = LATENCY_BOUNDS_MS[i - 1] ?? 0;
    if (rank <= count) {
      return Number((lowerMs + ((upperMs - lowerMs) * rank) / count).toPrecision(3));
    }
    rank -= count;
  }
  return LATENCY_BOUNDS_MS.at(-1)!;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);
