import { existsSync, readdirSync } from 'node:fs';
import { getHeapStatistics } from 'node:v8';
import type { MetricFamily, Sample } from './prometheus.ts';

const THREADS = '/proc/self/task';
/** Matches a Node.js sample with at most one label. Groups: name, label value, value. */
const NODE_SAMPLE = /^(nodejs_\w+)(?:\{\w+="([^"]*)"\})? (\S+)$/gm;

/** Reports heap, GC and threads under the JVM metric names that ZooKeeper dashboards query. */
export function runtimeFamilies(memberMetrics: string): MetricFamily[] {
  const lines = [...memberMetrics.matchAll(NODE_SAMPLE)];
  const renamed = (from: string, label: string, fixed?: string, suffix = ''): Sample[] =>
    lines
      .filter(([, name]) => name === from + suffix)
      .map(([, , own = '', value]) => {
        return { suffix, labels: { [label]: fixed ?? own }, value: Number(value) };
      });
  const memory = [
    ...renamed('nodejs_heap_size_used_bytes', 'area', 'heap'),
    ...renamed('nodejs_external_memory_bytes', 'area', 'nonheap'),
  ];
  const heapMax = { labels: { area: 'heap' }, value: getHeapStatistics().heap_size_limit };
  const pools = renamed('nodejs_heap_space_size_used_bytes', 'pool');
  const collections = ['_sum', '_count'].flatMap((suffix) =>
    renamed('nodejs_gc_duration_seconds', 'gc', undefined, suffix),
  );
  const families: MetricFamily[] = [
    { name: 'jvm_memory_bytes_used', type: 'gauge', samples: memory },
    { name: 'jvm_memory_bytes_max', type: 'gauge', samples: [heapMax] },
    { name: 'jvm_memory_pool_bytes_used', type: 'gauge', samples: pools },
    { name: 'jvm_gc_collection_seconds', type: 'summary', samples: collections },
  ];
  if (existsSync(THREADS)) {
    const samples = [{ value: readdirSync(THREADS).length }];
    families.push({ name: 'jvm_threads_current', type: 'gauge', samples });
  }
  return families;
}
