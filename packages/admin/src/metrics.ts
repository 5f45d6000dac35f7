import { setImmediate as nextIteration } from 'node:timers/promises';
import { openFiles } from '@lockstep/listener';
import type { Clock } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { QUOTA_OPTION } from '@lockstep/state-machine';
import { collectDefaultMetrics, Gauge, type Metric, Registry } from 'prom-client';
import { EventLoopDelay } from './event-loop-delay.ts';
import type { Instruments } from './instruments.ts';

/** prom-client's monitor of the event loop cannot be turned off, only slowed down. */
const NEVER_MS = 2 ** 31 - 1;

/** These default metrics of prom-client visit every connection at each scrape, which is slow. */
const COSTLY = [
  ...['nodejs_active_handles', 'nodejs_active_handles_total', 'nodejs_active_resources'],
  ...['nodejs_active_resources_total', 'process_open_fds'],
];

const SLICE_MS = 5;

/** Like `registry.metrics()`, which takes over 100 ms in one piece during a full collection. */
async function render(registry: Registry): Promise<string> {
  const texts: string[] = [];
  let endMs = performance.now() + SLICE_MS;
  for (const { name } of registry.getMetricsAsArray()) {
    texts.push(await registry.getSingleMetricAsString(name));
    if (performance.now() < endMs) continue;
    await nextIteration();
    endMs = performance.now() + SLICE_MS;
  }
  return `${texts.join('\n\n')}\n`;
}

/** Prometheus text of this member; gauges read the replica when they are scraped. */
export class Metrics {
  readonly #registry = new Registry();
  readonly #aboutTenants = new Registry();
  #rendering: Promise<string> | undefined;

  /** With a `clock`, the event loop is sampled by its timer for as long as the process runs. */
  constructor(replica: Replica, instruments?: Instruments, clock?: Clock) {
    collectDefaultMetrics({ register: this.#registry, eventLoopMonitoringPrecision: NEVER_MS });
    for (const name of COSTLY) this.#registry.removeSingleMetric(name);
    this.#gauge('process_open_fds', 'Number of open file descriptors.', () => openFiles() ?? 0);
    instruments?.register(this.#registry);
    const delay = new EventLoopDelay(clock);
    delay.register(this.#registry);
    this.#gauge('lockstep_is_leader', '1 if this member is the leader.', () =>
      replica.status().role === 'leader' ? 1 : 0,
    );
    this.#gauge('lockstep_has_leader', '1 if this member knows a leader.', () =>
      replica.status().leader === 0 ? 0 : 1,
    );
    this.#gauge('lockstep_has_quorum', '1 if this member is in contact with a majority.', () =>
      replica.inContact ? 1 : 0,
    );
    this.#gauge('lockstep_term', 'Current Raft term.', () => replica.status().term);
    this.#gauge(
      'lockstep_commit_index',
      'Highest committed log index.',
      () => replica.status().commitIndex,
    );
    this.#gauge(
      'lockstep_applied_index',
      'Highest applied log index.',
      () => replica.status().appliedIndex,
    );
    this.#gauge('lockstep_revision', 'Current revision.', () => replica.state.revision);
    this.#gauge(
      'lockstep_live_bytes',
      'Bytes counted against the quota.',
      () => replica.state.liveBytes,
    );
    this.#gauge('lockstep_quota_bytes', 'The quota; 0 if there is none.', () =>
      Math.max(0, replica.state.option(QUOTA_OPTION) || QUOTA_OPTION.default),
    );
    this.#gauge(
      'lockstep_memory_bytes',
      'Estimated memory used by the data.',
      () => replica.state.memoryBytes,
    );
    this.#gauge(
      'lockstep_memory_limit_bytes',
      'Lowest memory limit among the voters; 0 if there is none.',
      () => replica.state.memoryLimitBytes,
    );
    this.#gauge('lockstep_out_of_space', '1 while writes that add data are refused.', () =>
      replica.state.outOfSpace ? 1 : 0,
    );
    this.#gauge('lockstep_disk_full', '1 while the disk of the data directory is full.', () =>
      replica.status().diskFull ? 1 : 0,
    );
    this.#gauge('lockstep_log_bytes', 'Size of the log on disk.', () => replica.status().logBytes);
    this.#gauge(
      'lockstep_scrub_bytes',
      'Bytes of log and checkpoint verified in the background since startup.',
      () => replica.status().scrub?.bytes ?? 0,
    );
    this.#gauge(
      'lockstep_scrub_damages',
      'Damaged files found by background verification since startup.',
      () => replica.status().scrub?.damages ?? 0,
    );
    this.#gauge(
      'lockstep_pending_commands',
      'Commands waiting for the log.',
      () => replica.status().pendingCommands,
    );
    this.#gauge(
      'lockstep_event_loop_delay_max_seconds',
      'Longest event-loop stall since the last scrape.',
      () => delay.takeLongestMs() / 1000,
    );
  }

  include(metrics: readonly Metric[]): void {
    for (const metric of metrics) this.#registry.registerMetric(metric);
  }

  includeAboutTenants(metrics: readonly Metric[]): void {
    for (const metric of metrics) this.#aboutTenants.registerMetric(metric);
  }

  /** `text`, and the series that name tenants. */
  async textWithTenants(): Promise<string> {
    return (await this.text()) + (await render(this.#aboutTenants));
  }

  /** Rendering takes milliseconds, so concurrent scrapes share one result. */
  text(): Promise<string> {
    this.#rendering ??= render(this.#registry).finally(() => {
      this.#rendering = undefined;
    });
    return this.#rendering;
  }

  #gauge(name: string, help: string, read: () => number): void {
    new Gauge({
      name,
      help,
      registers: [this.#registry],
      collect() {
        this.set(read());
      },
    });
  }
}
