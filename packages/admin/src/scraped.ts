// Metrics whose values are kept elsewhere as plain numbers, and read only at a scrape.
import { Counter, Gauge, Histogram, type Metric } from 'prom-client';

/** Values by the value of their one label. */
type Samples<T> = () => Iterable<readonly [label: string, value: T]>;

export function scrapedNumber(
  type: 'gauge' | 'counter',
  name: string,
  help: string,
  read: () => number | undefined,
): Metric {
  return new (type === 'gauge' ? Gauge : Counter)({
    name,
    help,
    registers: [],
    collect(this: Pick<Counter, 'reset' | 'inc'>) {
      this.reset();
      this.inc(read() ?? 0);
    },
  });
}

export function scrapedNumbers(
  type: 'gauge' | 'counter',
  name: string,
  help: string,
  label: string,
  read: Samples<number>,
): Metric {
  return new (type === 'gauge' ? Gauge : Counter)({
    name,
    help,
    labelNames: [label],
    registers: [],
    collect(this: Pick<Counter, 'reset' | 'inc'>) {
      this.reset();
      for (const [key, value] of read()) this.inc({ [label]: key }, value);
    },
  });
}

/** `buckets` are not cumulative, and have one more element than `boundsMs`. */
export function scrapedDurations(
  name: string,
  help: string,
  label: string | undefined,
  boundsMs: readonly number[],
  read: Samples<{ readonly buckets: ArrayLike<number>; readonly sumMs: number }>,
): Metric {
  const bounds = [...boundsMs.map((ms) => ms / 1000), '+Inf'];
  const get = async () => {
    const values = [...read()].flatMap(([key, { buckets, sumMs }]) => {
      const labels = label === undefined ? {} : { [label]: key };
      let count = 0;
      const cumulative = bounds.map((le, i) => {
        count += buckets[i]!;
        return { metricName: `${name}_bucket`, labels: { le, ...labels }, value: count };
      });
      return [
        ...cumulative,
        { metricName: `${name}_sum`, labels, value: sumMs / 1000 },
        { metricName: `${name}_count`, labels, value: count },
      ];
    });
    return { name, help, type: 'histogram', aggregator: 'sum', values };
  };
  // A Histogram cannot be given bucket counts, so replace its two read methods.
  const labelNames = label === undefined ? [] : [label];
  const metric = new Histogram({ name, help, labelNames, registers: [] });
  return Object.assign(metric, { get, getForPromString: get });
}
