// The keys of a zoo.cfg that say how the ZooKeeper port behaves.
import {
  type AuthenticationOptions,
  FOUR_LETTER_WORDS,
  type HostPort,
  type ZooKeeperDoorOptions,
} from '@lockstep/adapter-zookeeper';
import { jaasUsers } from './jaas.ts';
import type { JavaProperties } from './java-properties.ts';
import { readTextFile } from './text-file.ts';

/** ZooKeeper's tick when the file gives none. */
const TICK_MS = 3000;

/** Larger frames would not fit into an entry of the log. */
export const FRAME_BYTES_MAX = 4_000_000;

export function doorOptions(file: JavaProperties): Partial<ZooKeeperDoorOptions> {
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
    authentication: authenticationOptions(file),
    adminAddresses: adminAddresses(file),
  });
}

function connectionThrottle(file: JavaProperties): ZooKeeperDoorOptions['connectionThrottle'] {
  const refillMs = file.systemNumber('connection_throttle_fill_time') ?? 1;
  const refillTokens = file.systemNumber('connection_throttle_fill_count') ?? 1;
  const tokens = file.systemNumber('connection_throttle_tokens');
  return tokens === undefined
    ? undefined
    : { tokens, refillMs: Math.max(1, refillMs), refillTokens };
}

/** Either makes a server that has too much to do read less. */
function outstandingMax(file: JavaProperties): number | undefined {
  const limits = [
    file.systemNumber('globalOutstandingLimit'),
    file.systemNumber('request_throttle_max_requests'),
  ].filter((limit) => limit !== undefined && limit > 0) as number[];
  return limits.length === 0 ? undefined : Math.min(...limits);
}

function authenticationOptions(file: JavaProperties): AuthenticationOptions {
  const jaas = file.text('java.security.auth.login.config');
  const requiresSasl = file.flag('sessionRequireClientSASLAuth') ?? false;
  const enforced = file.flag('enforce.auth.enabled') ?? false;
  const schemes = (file.text('enforce.auth.schemes') ?? '').split(',').map((name) => name.trim());
  const required = [...(requiresSasl ? ['sasl'] : []), ...(enforced ? schemes : [])];
  return present({
    superDigest: file.text('DigestAuthenticationProvider.superDigest'),
    digestAlgorithm: file.text('DigestAuthenticationProvider.digestAlg')?.toLowerCase(),
    saslUsers: jaas === undefined ? undefined : jaasUsers(readTextFile('JAAS file', jaas)),
    saslSuperUser: file.text('superUser'),
    x509SuperUser: file.text('X509AuthenticationProvider.superUser'),
    requiredSchemes: required.length === 0 ? undefined : required,
    allowsFailedSasl: file.systemFlag('allowSaslFailedClients', /^true$/i, 'true'),
    everybodyIsSuper: file.systemFlag('skipACL', /^yes$/, 'yes'),
  });
}

/** Without the keys that the file does not have, so that defaults hold. */
function present<T extends object>(values: T): { [K in keyof T]?: NonNullable<T[K]> } {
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
