import { existsSync, readdirSync } from 'node:fs';

/** Each family of a JVM's, and how the samples that tell the same of Node.js are renamed. */
const FAMILIES: readonly [name: string, type: string, ...samples: [RegExp, string][]][] = [
  [
    'jvm_memory_bytes_used',
    'gauge',
    [/^nodejs_heap_size_used_bytes/, '{area="heap"}'],
    [/^nodejs_external_memory_bytes/, '{area="nonheap"}'],
  ],
  ['jvm_memory_pool_bytes_used', 'gauge', [/^nodejs_heap_space_size_used_bytes\{space/, '{pool']],
  [
    'jvm_gc_collection_seconds',
    'summary',
    [/^nodejs_gc_duration_seconds(_sum|_count)\{kind/, '$1{gc'],
  ],
];
const THREADS = '/proc/self/task';

/** Heap, collections and threads where dashboards look for a JVM's, from the member's metrics. */
export function runtimeText(memberMetrics: string): string {
  const own = memberMetrics.split('\n');
  const lines = FAMILIES.flatMap(([name, type, ...samples]) => [
    `# TYPE ${name} ${type}`,
    ...samples.flatMap(([from, to]) =>
      own.filter((line) => from.test(line)).map((line) => name + line.replace(from, to)),
    ),
  ]);
  if (existsSync(THREADS)) {
    const threads = readdirSync(THREADS).length;
    lines.push('# TYPE jvm_threads_current gauge', `jvm_threads_current ${threads}`);
  }
  return `${lines.join('\n')}\n`;
}
