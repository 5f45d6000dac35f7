// The keys of a zoo.cfg that say how the ZooKeeper port behaves.
import {
  FOUR_LETTER_WORDS,
  type HostPort,
  type ZookeeperServerOptions,
} from '@lockstep/adapter-zookeeper';
import type { JavaProperties } from './java-properties.ts';

/** ZooKeeper's tick when the file gives none. */
const TICK_MS = 3000;

/** A multi of this size has 300,000 operations, and stalls every member for seconds. */
export const FRAME_BYTES_MAX: number = 16 * 1024 * 1024;

export function serverOptions(file: JavaProperties): Partial<ZookeeperServerOptions> {
  const words = file
    .text('4lw.commands.whitelist')
    ?.split(',')
    .map((word) => word.trim());
  const frameBytesMax = file.systemNumber('jute.maxbuffer');
  const tickMs = file.number('tickTime') ?? TICK_MS;
  if (tickMs <= 0) throw file.refusal('tickTime', 'accepts milliseconds above 0');
  return present({
    tickMs,
    sessionTimeoutMinMs: file.number('minSessionTimeout'),
    sessionTimeoutMaxMs: file.number('maxSessionTimeout'),
    connectionsPerAddressMax: file.number('maxClientCnxns'),
    connectionsMax: file.systemNumber('maxCnxns'),
    connectionThrottle: connectionThrottle(file),
    outstandingMax: outstandingMax(file),
    throttledWaitMs: file.systemNumber('throttled_op_wait_time'),
    reapIntervalMs: file.systemNumber('znode.container.checkIntervalMs'),
    frameBytesMax: frameBytesMax && Math.min(frameBytesMax, FRAME_BYTES_MAX),
    words: words && new Set(words.includes('*') ? FOUR_LETTER_WORDS : words),
    reconfigEnabled: file.flag('reconfigEnabled'),
    readOnlyMode: file.flag('readonlymode.enabled'),
    watchBytesMax: file.systemNumber('lockstep.maxWatchBytes'),
    linearizableReads: file.flag('lockstep.linearizableReads'),
    adminAddresses: adminAddresses(file),
  });
}

function connectionThrottle(file: JavaProperties): ZookeeperServerOptions['connectionThrottle'] {
  const refillMs = file.systemNumber('connection_throttle_fill_time') ?? 1;
  const refillTokens = file.systemNumber('connection_throttle_fill_count') ?? 1;
  const tokens = file.systemNumber('connection_throttle_tokens');
  return tokens === undefined
    ? undefined
    : { tokens, refillMs: Math.max(1, refillMs), refillTokens };
}

/** Both keys make an overloaded server stop reading requests, so the lower one applies. */
function outstandingMax(file: JavaProperties): number | undefined {
  const limits = [
    file.systemNumber('globalOutstandingLimit'),
    file.systemNumber('request_throttle_max_requests'),
  ].filter((limit) => limit !== undefined && limit > 0) as number[];
  return limits.length === 0 ? undefined : Math.min(...limits);
}

/** Drops undefined values, so that the defaults apply. */
export function present<T extends object>(values: T): { [K in keyof T]?: NonNullable<T[K]> } {
  const given = Object.entries(values).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given) as { [K in keyof T]?: NonNullable<T[K]> };
}

/** HTTP ports are opened only where the file names them: the default one is often taken. */
function adminAddresses(file: JavaProperties): HostPort[] {
  const port = file.systemNumber('admin.serverPort', 65_535);
  const host = file.text('admin.serverAddress') ?? '0.0.0.0';
  const enabled = file.flag('admin.enableServer') ?? port !== undefined;
  const exports = file.text('metricsProvider.className')?.includes('Prometheus') === true;
  const metrics = {
    host: file.text('metricsProvider.httpHost') ?? '0.0.0.0',
    port: file.port('metricsProvider.httpPort') ?? 7000,
  };
  return [...(enabled ? [{ host, port: port ?? 8080 }] : []), ...(exports ? [metrics] : [])];
}
