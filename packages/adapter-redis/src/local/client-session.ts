import type { IsProtected } from '@lockstep/listener';
import type { ByteString, Clock, Principal } from '@lockstep/model';
import type { Flow, Replica, RequestMeter } from '@lockstep/replica';
import type { Tenant, TenantGate } from '@lockstep/tenants';
import type { ClientIdentity, CommandSpec, Denial } from '../state/command.ts';
import type { RedlockDetector } from '../state/redlock.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import type { ErrorReply, PushReply, Reply, StatusReply } from '../wire/reply.ts';
import type { Protocol } from '../wire/reply-writer.ts';
import type { PortMode } from '../wire/wire.ts';
import type { ClientPause } from './client-pause.ts';
import type { CommandLog } from './command-log.ts';
import type { DeniedContext, DeniedLog } from './denied-log.ts';
import type { LockHistory } from './locks/history-view.ts';
import type { LockInterest, LockNews } from './locks/news.ts';
import type { Matching } from './pattern-table.ts';
import type { PubSub, Subscriber, SubscriptionKind } from './pubsub.ts';
import type { QuorumWatch } from './quorum-watch.ts';
import type { MasterNews } from './sentinel-master.ts';
import type { SlotMap } from './slot-map.ts';
import type { TrackingMode, TrackingTable } from './tracking.ts';

/** A command together with the parts that need its connection, which apply never sees. */
export interface SessionCommand extends CommandSpec {
  /** A connection command: it runs on the connection's own state, outside the log. */
  readonly local?: LocalCommand;
  /** Reads from disk what a connection command needs. `done` gets what then runs as `local`. */
  readonly prefetch?: (
    session: ClientSession,
    argv: readonly ByteString[],
    done: (local: LocalCommand) => void,
  ) => void;
  /** A check of the connection. The command must be `noscript` and `no_multi`. */
  readonly refusal?: (
    session: ClientSession,
    argv: readonly ByteString[],
  ) => ErrorReply | undefined;
  /** Post-processes the reply of `run` on the state that it ran on. Not called in scripts. */
  readonly completed?: Completion;
  /** Builds a blocked command's reply from its waiter's result, on the origin member. */
  readonly served?: (
    session: ClientSession,
    argv: readonly ByteString[],
    result: unknown,
    db: number,
  ) => Reply;
  /**
   * The reply includes subscriptions on other members, so it waits for a read index. Without a
   * quorum, `always` fails and `if-possible` uses what this member has applied.
   */
  readonly seesSubscribers?: 'always' | 'if-possible';
  readonly subcommands?: ReadonlyMap<string, SessionCommand>;
}

/** `db` is the database that was selected when the command was sent. */
export type Completion = (
  session: ClientSession,
  argv: readonly ByteString[],
  reply: Reply,
  db: number,
) => Reply;
export type LocalCommand<S = ClientSession> = (session: S, argv: readonly ByteString[]) => Reply;

/** A command held by MULTI until EXEC. */
export interface HeldCommand {
  readonly spec: SessionCommand;
  readonly argv: readonly ByteString[];
}

export interface OpenTransaction {
  readonly held: HeldCommand[];
  sizeBytes: number;
  /** Includes commands that were refused for exceeding a limit. */
  commands: number;
  words: number;
  slowLocal: number;
  /** A command was refused when queued: EXEC answers EXECABORT. */
  failed: boolean;
  /**
   * Set once this member has applied everything committed before EXEC arrived. Holds the ids of the
   * waiters that watch absent keys from then on (see absent-watch.ts).
   */
  posted?: readonly number[];
}

/** Buffer sizes under their CLIENT LIST names. `oll` counts replies, the others bytes. */
export type BufferSizes = Readonly<
  Record<'qbuf' | 'qbufFree' | 'argvMem' | 'rbs' | 'rbp' | 'obl' | 'oll' | 'omem', number>
>;

/** A connection as connection commands see it. */
export interface ClientSession extends Subscriber {
  readonly id: number;
  /** `host:port` of the client and of the server. */
  readonly address: ByteString;
  readonly localAddress: ByteString;
  /** The mode of the port that it connected to. */
  readonly mode: PortMode;
  readonly server: ServerContext;
  protocol: Protocol;
  db: number;
  name: ByteString;
  libraryName: ByteString;
  libraryVersion: ByteString;
  readonly user: ByteString;
  readonly principal: Principal;
  readonly tenant: Tenant | undefined;
  readonly authenticated: boolean;
  /** Whether the client administers without a password; see `isTrustedSocket`. */
  readonly trusted?: boolean | undefined;
  /** False if that protocol needs a login of its own. */
  mayLockIn(protocol: string): boolean;
  replyMode: 'on' | 'off' | 'skip-next';
  readonly multi: MultiState;
  readonly closed: boolean;
  /** Runs its requests, and charges their commands to it. */
  readonly flow: Flow;
  /** CLIENT TRACKING; undefined when off. */
  readonly tracking: TrackingMode | undefined;
  /** CLIENT CACHING, for the next command only. */
  caching: boolean | undefined;
  /** True while the events of this connection's own command are being dispatched. */
  readonly isAuthor: boolean;
  setTracking(mode: TrackingMode | undefined): void;
  /** CLIENT FENCE and CLIENT FENCING. */
  readonly lockInterest: LockInterest;
  setLockInterest(interest: LockInterest): void;
  /** With `ahead`, the message precedes the reply of the command that caused it. */
  deliver(message: PushReply | StatusReply | Matching, ahead?: boolean): void;
  readonly identity: ClientIdentity;
  monitoring: boolean;
  readonly connectedMs: number;
  activeMs: number;
  lastCommand: string;
  readonly buffers: BufferSizes;
  /** Requests received and not yet answered. */
  readonly pending: number;
  /** True while it waits in a queue (LOCK ACQUIRE … BLOCK). */
  readonly blocked: boolean;
  /** The blocking command that has no reply yet. */
  readonly wait: { readonly hasQueued: boolean } | undefined;
  /** Ends the wait with the timeout reply or an error. Returns false if it is not waiting. */
  leaveQueue(withError: boolean): boolean;
  readonly subscribed: boolean;
  readonly counts: Readonly<Record<SubscriptionKind, number>>;
  subscribe(kind: SubscriptionKind, name: ByteString): void;
  unsubscribe(kind: SubscriptionKind, name: ByteString): void;
  /** Asks another member to close one of its subscribers. */
  killElsewhere(id: number): void;
  /** In the order in which it subscribed. */
  subscriptions(kind: SubscriptionKind): ByteString[];
  /** Switches to the user. Returns false if the credentials are refused. */
  authenticate(user: ByteString, password: ByteString): boolean;
  /** Whether the user may subscribe to the channel or pattern. */
  mayHear(kind: SubscriptionKind, name: ByteString): boolean;
  /** Records a denial in ACL LOG. */
  denied(refusal: Denial, context: DeniedContext, user?: ByteString): void;
  resume(): void;
  /** Keeps the lease of this connection's SESSION locks alive from now on. */
  keepLease(): void;
  /** RESET: restores the state of a new connection. */
  reset(): void;
  /** Sends pending replies, then closes (QUIT). */
  end(): void;
  /** Closes at once (CLIENT KILL, slow subscriber). */
  destroy(): void;
}

export interface WatchingSession {
  watched: WatchedKey[];
  /** Bytes that the watched keys add to EXEC's entry. */
  watchedBytes: number;
  /** A watched key has changed, so EXEC returns null. */
  dirty: boolean;
}

export interface MultiState extends WatchingSession {
  open: OpenTransaction | undefined;
  /** Drops the transaction and the watched keys. */
  discard(): void;
}

export interface WatchRegistry {
  add(session: WatchingSession, watched: WatchedKey): void;
  clear(session: WatchingSession): void;
}

/** Publishes the `keymiss` notification for a read that only this member ran. */
export interface KeyMisses {
  notify(db: number, key: ByteString, reader?: Principal): void;
}

export interface Monitor {
  deliver(message: StatusReply, ahead: boolean): void;
}

export interface ServerStatistics {
  connections: number;
  rejectedConnections: number;
  commands: number;
  errors: number;
  /** Averaged over the last few seconds. */
  commandsPerSecond: number;
  /** Expiries in the whole cluster. */
  expiredKeys: number;
  /** Key lookups by reads on this member. */
  hits: number;
  misses: number;
  /** Of the closed connections, less what all had at the last `CONFIG RESETSTAT`. */
  bytesIn: number;
  bytesOut: number;
}

/** The default user's password on this member, or a function that returns the valid ones. */
export type OwnPassword = ByteString | (() => readonly ByteString[]);

export interface ServerContext {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly gate: TenantGate;
  /** Empty if no password is required. */
  readonly password: OwnPassword;
  /** Whether any protocol requires authentication; see `mayAdminister`. Default: none does. */
  readonly isProtected?: IsProtected | undefined;
  readonly meter?: RequestMeter | undefined;
  readonly port: number;
  /** The name that SENTINEL MASTERS lists. Queries for any other name are answered too. */
  readonly sentinelName: ByteString;
  readonly sentinelNoAuth?: boolean | undefined;
  /** The port that Sentinels name. Default: `redis`. */
  readonly masterPort?: 'redis' | 'redis-tls' | undefined;
  /** Only one of that port and the Sentinel port uses TLS, so no replica can be named. */
  readonly hasMixedTls?: boolean | undefined;
  readonly masterNews: MasterNews;
  readonly slotMap: SlotMap;
  readonly quorum: QuorumWatch;
  readonly startedMs: number;
  readonly runId: ByteString;
  readonly sessions: ReadonlyMap<number, ClientSession>;
  readonly pubsub: PubSub;
  readonly watches: WatchRegistry;
  readonly tracking: TrackingTable;
  /** Directives shown by CONFIG GET; CONFIG SET changes tuning ones. */
  readonly settings: Map<string, string>;
  readonly statistics: ServerStatistics;
  readonly monitors: Set<Monitor>;
  readonly keyMisses: KeyMisses;
  readonly pause: ClientPause;
  readonly log: CommandLog;
  readonly lockNews: LockNews;
  readonly lockHistory: LockHistory;
  readonly denied: DeniedLog;
  /** Random bytes as hex digits. */
  randomHex(bytes: number): ByteString;
  readonly redlock: RedlockDetector;
  /** Ends the lease of a connection's SESSION locks. */
  endConnection(connection: number): void;
}
