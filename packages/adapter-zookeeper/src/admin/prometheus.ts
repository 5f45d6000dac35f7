import { AggregatorRegistry } from 'prom-client';

export interface Sample {
  readonly value: number;
  readonly labels?: Readonly<Record<string, string | number>>;
  /** `_count` or `_sum` of a summary. */
  readonly suffix?: string;
}

export interface MetricFamily {
  readonly name: string;
  readonly type: 'gauge' | 'counter' | 'summary';
  readonly samples: readonly Sample[];
}

/** The Prometheus text of values that were counted outside of prom-client. */
export function prometheusText(families: readonly MetricFamily[]): Promise<string> {
  const metrics = families.map(({ name, type, samples }) => {
    const values = samples.map(({ value, labels = {}, suffix = '' }) => {
      return { metricName: name + suffix, labels, value };
    });
    return { name, help: name, type, aggregator: 'first', values };
  });
  return AggregatorRegistry.aggregate([metrics]).metrics();
}
