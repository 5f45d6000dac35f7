import type { IsProtected } from '@lockstep/listener';
import type { ByteString, Clock, Principal } from '@lockstep/model';
import type { Replica, RequestMeter } from '@lockstep/replica';
import type { ClientIdentity, CommandSpec, Refusal } from '../state/command.ts';
import type { RedlockDetector } from '../state/redlock.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import type { PushReply, Reply, StatusReply } from '../wire/reply.ts';
import type { Protocol } from '../wire/reply-writer.ts';
import type { Face } from '../wire/wire.ts';
import type { ClientPause } from './client-pause.ts';
import type { CommandLog } from './command-log.ts';
import type { DeniedContext, DeniedLog } from './denied-log.ts';
import type { LockHistory } from './lock-history.ts';
import type { LockInterest, LockNews } from './lock-news.ts';
import type { PubSub, Subscriber, SubscriptionKind } from './pubsub.ts';
import type { MasterNews } from './sentinel-master.ts';
import type { TrackingMode, TrackingTable } from './tracking.ts';

/** A command together with the parts that need its connection, which apply never sees. */
export interface SessionCommand extends CommandSpec {
  /** Runs at the door, on the connection's own state. */
  readonly door?: DoorCommand;
  /** What the door makes of the reply of `run`, at its place in the log; not in scripts. */
  readonly completed?: Completion;
  /** Reply of a command that blocked, from the result of its waiter, at its origin. */
  readonly served?: (
    session: DoorSession,
    argv: readonly ByteString[],
    result: unknown,
    db: number,
  ) => Reply;
  /** Its reply includes subscriptions at other members, so it waits for a read index. Without a
   * quorum it fails, or with `if-possible` goes by what this member has applied. */
  readonly seesSubscribers?: 'always' | 'if-possible';
  readonly subcommands?: ReadonlyMap<string, SessionCommand>;
}

/** `db` was selected when the command was sent. */
export type Completion = (
  session: DoorSession,
  argv: readonly ByteString[],
  reply: Reply,
  db: number,
) => Reply;
export type DoorCommand<S = DoorSession> = (session: S, argv: readonly ByteString[]) => Reply;

/** A command held by MULTI until EXEC. */
export interface HeldCommand {
  readonly spec: SessionCommand;
  readonly argv: readonly ByteString[];
}

export interface OpenTransaction {
  readonly held: HeldCommand[];
  sizeBytes: number;
  /** How many were sent, also those that were refused as too many. */
  commands: number;
  words: number;
  slowAtDoor: number;
  /** A command was refused when queued: EXEC answers EXECABORT. */
  failed: boolean;
  /** This member has applied all that was committed when EXEC came; with the sentries that
   * watch from there on. */
  posted?: readonly number[];
}

/** What a connection holds, by the names of CLIENT LIST: bytes, but `oll` counts replies. */
export type BufferSizes = Readonly<
  Record<'qbuf' | 'qbufFree' | 'argvMem' | 'rbs' | 'rbp' | 'obl' | 'oll' | 'omem', number>
>;

/** A connection as its door commands see it. */
export interface DoorSession extends Subscriber {
  readonly id: number;
  /** `host:port` of the client and of our side. */
  readonly address: ByteString;
  readonly localAddress: ByteString;
  /** What its port looks like. */
  readonly face: Face;
  readonly door: Door;
  protocol: Protocol;
  db: number;
  name: ByteString;
  libraryName: ByteString;
  libraryVersion: ByteString;
  /** Its user's name, and the number that commands carry for him. */
  readonly user: ByteString;
  readonly principal: Principal;
  readonly authenticated: boolean;
  /** Whether the client is local or presented a certificate; see `isTrustedSocket`. */
  readonly trusted?: boolean | undefined;
  replyMode: 'on' | 'off' | 'skip-next';
  transaction: OpenTransaction | undefined;
  /** Keys of WATCH with what they were. */
  watched: WatchedKey[];
  /** What they add to EXEC's entry. */
  watchedBytes: number;
  /** A watched key changed since: EXEC answers null. */
  dirty: boolean;
  /** CLIENT TRACKING; undefined when off. */
  readonly tracking: TrackingMode | undefined;
  /** CLIENT CACHING, for the next command only. */
  caching: boolean | undefined;
  /** True while the events of a command of this connection are given out. */
  readonly isAuthor: boolean;
  setTracking(mode: TrackingMode | undefined): void;
  /** CLIENT FENCE and CLIENT FENCING. */
  readonly lockInterest: LockInterest;
  setLockInterest(interest: LockInterest): void;
  /** `ahead`: before the reply of the command that caused it. */
  deliver(message: PushReply | StatusReply, ahead?: boolean): void;
  readonly identity: ClientIdentity;
  /** MONITOR: it sees every command. */
  monitoring: boolean;
  readonly connectedMs: number;
  activeMs: number;
  lastCommand: string;
  readonly buffers: BufferSizes;
  /** Requests received and not yet answered. */
  readonly pending: number;
  /** True while it waits in a queue (LOCK ACQUIRE … BLOCK). */
  readonly blocked: boolean;
  /** Ends its wait: with its time-out's reply, or with an error. False when it does not wait. */
  leaveQueue(withError: boolean): boolean;
  /** True when it listens to anything. */
  readonly subscribed: boolean;
  /** Names it listens to, by kind. */
  readonly counts: Readonly<Record<SubscriptionKind, number>>;
  subscribe(kind: SubscriptionKind, name: ByteString): void;
  unsubscribe(kind: SubscriptionKind, name: ByteString): void;
  /** Has another member close one of its subscribers. */
  killElsewhere(id: number): void;
  /** In the order in which it subscribed. */
  subscriptions(kind: SubscriptionKind): ByteString[];
  /** Checks and takes over a user; false when refused. */
  authenticate(user: ByteString, password: ByteString): boolean;
  /** Whether its user may listen to that. */
  mayHear(kind: SubscriptionKind, name: ByteString): boolean;
  /** Notes in ACL LOG what this connection was refused. */
  denied(refusal: Refusal, context: DeniedContext, user?: ByteString): void;
  /** Keeps the lease of this connection's SESSION locks alive from now on. */
  keepLease(): void;
  /** Back to what a fresh connection is, the connection itself aside (RESET). */
  reset(): void;
  /** Sends what is due, then closes (QUIT). */
  end(): void;
  /** Closes at once (CLIENT KILL, slow subscriber). */
  destroy(): void;
}

/** The part of a session that WATCH is about. */
export interface WatchingSession {
  watched: WatchedKey[];
  watchedBytes: number;
  dirty: boolean;
}

/** Which sessions watch which keys. */
export interface WatchRegistry {
  add(session: WatchingSession, watched: WatchedKey): void;
  clear(session: WatchingSession): void;
}

/** Publishes the `keymiss` notification for a read that only this member ran. */
export interface KeyMisses {
  tell(db: number, key: ByteString): void;
}

export interface Monitor {
  deliver(message: StatusReply, ahead: boolean): void;
}

export interface DoorStatistics {
  connections: number;
  rejectedConnections: number;
  commands: number;
  errors: number;
  /** Over the last seconds. */
  commandsPerSecond: number;
  /** Keys that ended by themselves, of the whole cluster. */
  expiredKeys: number;
  /** Keys that reads at this member have found, and have not. */
  hits: number;
  misses: number;
}

/** What all connections of a door share. */
/** The default user's password on this member, or a function that returns the valid ones. */
export type OwnPassword = ByteString | (() => readonly ByteString[]);

export interface Door {
  readonly replica: Replica;
  readonly clock: Clock;
  /** Empty: no password is asked for. */
  readonly password: OwnPassword;
  /** Whether any protocol requires authentication; see `mayAdminister`. Left out: none does. */
  readonly isProtected?: IsProtected | undefined;
  readonly meter?: RequestMeter | undefined;
  readonly port: number;
  /** What SENTINEL MASTERS calls the cluster; asked for by any name it answers as well. */
  readonly sentinelName: ByteString;
  readonly masterNews: MasterNews;
  readonly startedMs: number;
  readonly runId: ByteString;
  readonly sessions: ReadonlyMap<number, DoorSession>;
  readonly pubsub: PubSub;
  readonly watches: WatchRegistry;
  readonly tracking: TrackingTable;
  /** Directives shown by CONFIG GET; CONFIG SET changes tuning ones. */
  readonly settings: Map<string, string>;
  readonly statistics: DoorStatistics;
  /** Connections that see every command (MONITOR). */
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
