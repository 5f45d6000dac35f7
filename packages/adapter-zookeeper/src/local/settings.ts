import type { Audit, Credentials, IsProtected, SecureAddress, StartGate } from '@lockstep/listener';
import { type Clock, LIMITS, type Random, type Scheduler } from '@lockstep/model';
import type { Replica, RequestMeter } from '@lockstep/replica';
import { type Ensemble, NO_ENSEMBLE } from '../state/cluster-config.ts';
import type { HostPort } from '../wire/server-line.ts';
import type { AuthenticationOptions } from './authentication.ts';
import type { ConnectionThrottle } from './connection-tokens.ts';
import type { Distribution } from './distribution.ts';
import type { ReplicationMeasures } from './replication-measures.ts';
import type { PeerFrames } from './statistics.ts';

export type { HostPort };

/** `ssl.clientAuth`: a client certificate is required, checked if presented, or ignored. */
export type ClientAuth = 'need' | 'want' | 'none';

interface AdminAddress extends HostPort {
  /** Host names that commands accept, besides IP addresses and `localhost`. Default: all. */
  readonly hosts?: readonly string[] | undefined;
}

/** Options of the ZooKeeper adapter. Times are in milliseconds. */
export interface ZookeeperServerOptions {
  readonly replica: Replica;
  /** `host:port`; port 0 picks a free one. If omitted, only the TLS port opens. */
  readonly address?: string | undefined;
  readonly secure?: SecureAddress | undefined;
  /** Until it opens, a request for a session closes its connection. */
  readonly startGate?: StartGate | undefined;
  /** Applies when the credentials name a CA. Default: `need`. */
  readonly clientAuth?: ClientAuth;
  /** HTTP addresses for AdminServer's commands and Prometheus. Default: none. */
  readonly adminAddresses?: readonly AdminAddress[];
  /** With these, `adminAddresses` use TLS. */
  readonly adminCredentials?: Credentials | undefined;
  readonly clock: Clock;
  readonly random: Random;
  /** Runs callbacks after the current one. Default: `process.nextTick`. */
  readonly scheduler?: Scheduler;
  /** The unit of session timeouts, which by default range from 2 to 20 ticks. */
  readonly tickMs?: number;
  readonly sessionTimeoutMinMs?: number;
  readonly sessionTimeoutMaxMs?: number;
  /** Largest request frame (`jute.maxbuffer`). */
  readonly frameBytesMax?: number;
  /** A connection that has not finished its handshake by then is closed. */
  readonly handshakeTimeoutMs?: number;
  /** How long a connecting client waits for this member to catch up with its last zxid. */
  readonly electionTimeoutMs?: number;
  /** Connections from one address (`maxClientCnxns`); 0 for no limit. */
  readonly connectionsPerAddressMax?: number;
  /** Connections in total (`maxCnxns`); 0 for no limit. */
  readonly connectionsMax?: number;
  /** New connections above this rate are closed (`connection_throttle_tokens`). */
  readonly connectionThrottle?: ConnectionThrottle;
  /**
   * Limit on unanswered requests at this member (`globalOutstandingLimit`). At the limit,
   * connections that await a reply are not read.
   */
  readonly outstandingMax?: number;
  /** Reads that waited longer fail with Throttled (`throttled_op_wait_time`); 0 for no limit. */
  readonly throttledWaitMs?: number;
  /** Approximate memory limit for one connection's watches. Above it, the connection is closed. */
  readonly watchBytesMax?: number;
  /** The interval between searches for empty containers and expired TTL nodes. */
  readonly reapIntervalMs?: number;
  readonly authentication?: AuthenticationOptions;
  /** Every read waits for a read index, so it sees all writes committed before it arrived. */
  readonly linearizableReads?: boolean;
  /** Without a majority, clients that allow read-only mode may still read this member's state. */
  readonly readOnlyMode?: boolean;
  /** `reconfig` may change the cluster's members. */
  readonly reconfigEnabled?: boolean;
  /** The servers in this member's zoo.cfg. */
  readonly ensemble?: Ensemble;
  /** Whether any protocol requires authentication; see `mayAdminister`. Default: none does. */
  readonly isProtected?: IsProtected | undefined;
  readonly audit?: Audit | undefined;
  readonly meter?: RequestMeter | undefined;
  /** The four-letter words that are answered. Default: those that only report totals. */
  readonly words?: ReadonlySet<string> | undefined;
  /** Software version shown by the four-letter words. */
  readonly version?: string;
  /** Where the member keeps its data, for `conf`. */
  readonly dataDirectory?: string;
  /** Milliseconds that each log write took to become durable. */
  readonly logSyncs?: Distribution;
  /** Milliseconds to write each checkpoint batch, and to load the checkpoint at startup. */
  readonly checkpointWrites?: Distribution;
  readonly loads?: Distribution;
  /** The observer that the replica was opened with. */
  readonly replication?: ReplicationMeasures;
  readonly framesOf?: (peer: number) => PeerFrames;
  /** Text of the `zoo.cfg` that the member started with. Any client can request it. */
  readonly initialConfiguration?: string;
  /** The member's Prometheus text, which is appended to the adapter's metrics. */
  readonly memberMetrics?: () => Promise<string>;
}

/** The options with defaults filled in, without those that only the listener needs. */
export interface ServerSettings {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
  readonly tickMs: number;
  readonly sessionTimeoutMinMs: number;
  readonly sessionTimeoutMaxMs: number;
  readonly frameBytesMax: number;
  readonly handshakeTimeoutMs: number;
  readonly electionTimeoutMs: number;
  readonly connectionsPerAddressMax: number;
  readonly connectionsMax: number;
  readonly connectionThrottle: ConnectionThrottle;
  readonly outstandingMax: number;
  readonly throttledWaitMs: number;
  readonly watchBytesMax: number;
  readonly reapIntervalMs: number;
  readonly authentication: AuthenticationOptions;
  /** Schemes that ACLs may name. */
  readonly aclSchemes: ReadonlySet<string>;
  readonly linearizableReads: boolean;
  readonly readOnlyMode: boolean;
  readonly reconfigEnabled: boolean;
  readonly ensemble?: Ensemble;
  readonly startGate?: StartGate | undefined;
  readonly isProtected?: IsProtected | undefined;
  readonly audit?: Audit | undefined;
  readonly meter?: RequestMeter | undefined;
  readonly words: ReadonlySet<string>;
  readonly version: string;
  readonly dataDirectory: string;
  readonly logSyncs: Distribution | undefined;
  readonly checkpointWrites: Distribution | undefined;
  readonly loads: Distribution | undefined;
  readonly replication: ReplicationMeasures | undefined;
  readonly framesOf: ((peer: number) => PeerFrames) | undefined;
  readonly initialConfiguration: string;
  readonly memberMetrics: (() => Promise<string>) | undefined;
  /** Shown by `conf`; -1 for none. */
  readonly clientPort: number;
  readonly secureClientPort: number;
}

/** They change nothing, and name no path, session or client. ZooKeeper's default is only `srvr`. */
export const DEFAULT_WORDS: ReadonlySet<string> = new Set(
  'ruok isro srvr mntr conf wchs dirs gtmk'.split(' '),
);

const NO_THROTTLE: ConnectionThrottle = { tokens: 0, refillMs: 1, refillTokens: 1 };
/** Well below the member's limit on pending commands, at which connections would be closed. */
const OUTSTANDING_MAX = LIMITS.memberCommandsPendingMax / 4;

/** `zkServer.sh status` needs `srvr`, and read-only clients need `isro`. */
function allowedWords({ words, readOnlyMode }: ZookeeperServerOptions): ReadonlySet<string> {
  if (words === undefined) return DEFAULT_WORDS;
  return new Set([...words, 'srvr', ...(readOnlyMode === true ? ['isro'] : [])]);
}

function aclSchemes({ authentication, secure }: ZookeeperServerOptions): ReadonlySet<string> {
  const schemes = ['world', 'ip', ...(authentication?.otherSchemes ?? [])];
  if (authentication?.refusesDigest !== true) schemes.push('digest');
  if (authentication?.saslUsers ?? authentication?.newSaslExchange) schemes.push('sasl');
  if (secure !== undefined) schemes.push('x509');
  return new Set(schemes);
}

/** `scheduler` is the default, used when the options have none. */
export function resolveSettings(
  options: ZookeeperServerOptions,
  scheduler: Scheduler,
  clientPort: number,
): ServerSettings {
  const tickMs = options.tickMs ?? 2000;
  return {
    replica: options.replica,
    clock: options.clock,
    random: options.random,
    scheduler: options.scheduler ?? scheduler,
    tickMs,
    sessionTimeoutMinMs: options.sessionTimeoutMinMs ?? tickMs * 2,
    sessionTimeoutMaxMs: options.sessionTimeoutMaxMs ?? tickMs * 20,
    frameBytesMax: options.frameBytesMax ?? 0xfffff,
    handshakeTimeoutMs: options.handshakeTimeoutMs ?? 10_000,
    electionTimeoutMs: options.electionTimeoutMs ?? 1000,
    connectionsPerAddressMax: options.connectionsPerAddressMax ?? 0,
    connectionsMax: options.connectionsMax ?? 0,
    connectionThrottle: options.connectionThrottle ?? NO_THROTTLE,
    outstandingMax: options.outstandingMax ?? OUTSTANDING_MAX,
    throttledWaitMs: options.throttledWaitMs ?? 0,
    watchBytesMax: options.watchBytesMax ?? 64 * 1024 * 1024,
    reapIntervalMs: options.reapIntervalMs ?? 60_000,
    authentication: options.authentication ?? {},
    aclSchemes: aclSchemes(options),
    linearizableReads: options.linearizableReads ?? false,
    readOnlyMode: options.readOnlyMode ?? false,
    reconfigEnabled: options.reconfigEnabled ?? false,
    ensemble: options.ensemble ?? NO_ENSEMBLE,
    startGate: options.startGate,
    isProtected: options.isProtected,
    audit: options.audit,
    meter: options.meter,
    words: allowedWords(options),
    version: options.version ?? '3.9.5-lockstep, built on 2025-01-01 00:00 UTC',
    dataDirectory: options.dataDirectory ?? '',
    logSyncs: options.logSyncs,
    checkpointWrites: options.checkpointWrites,
    loads: options.loads,
    replication: options.replication,
    framesOf: options.framesOf,
    initialConfiguration: options.initialConfiguration ?? '',
    memberMetrics: options.memberMetrics,
    clientPort,
    secureClientPort: Number(/:(\d+)$/.exec(options.secure?.address ?? '')?.[1] ?? -1),
  };
}
