import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { LoadResult } from './load.ts';
import type { Servers } from './processes.ts';

const TRIAL_REQUESTS = 32_000;

/**
 * Runs `redis-benchmark` against one port. It stops by count, not by time, so a first run estimates
 * how many requests take `measureMs`.
 */
export async function redisBenchmark(
  servers: Servers,
  port: number,
  clients: number,
  flags: readonly string[],
  measureMs: number,
): Promise<LoadResult> {
  const run = async (operations: number): Promise<LoadResult> => {
    const beforeMs = servers.cpuMs();
    const args = ['--csv', '-p', port, '-c', clients, '-n', operations, ...flags].map(String);
    // An error reply makes it exit with a non-zero code.
    const { stdout } = await promisify(execFile)('redis-benchmark', args);
    const cpuMicros = ((servers.cpuMs() - beforeMs) * 1000) / operations;
    const lines = stdout.trim().replaceAll('"', '').split('\n');
    const [names = [], figures = []] = lines.slice(-2).map((line) => line.split(','));
    const figure = (name: string): number => Number(figures[names.indexOf(name)]);
    return {
      clients,
      operations,
      perSecond: figure('rps'),
      p50Ms: figure('p50_latency_ms'),
      p99Ms: figure('p99_latency_ms'),
      maxMs: figure('max_latency_ms'),
      errors: 0,
      cpuMicros,
    };
  };
  const { perSecond } = await run(TRIAL_REQUESTS);
  return run(Math.ceil((perSecond * measureMs) / 1000));
}
