import type { Audit, IsProtected, StartGate } from '@lockstep/listener';
import {
  ANONYMOUS,
  BinaryWriter,
  type LeaseHandle,
  LIMITS,
  writeCommandHead,
} from '@lockstep/model';
import type {
  Clients,
  Connection,
  Estimate,
  ReadIndexWaiter,
  Replica,
  RequestMeter,
} from '@lockstep/replica';
import type { MemberRecord } from '@lockstep/state-machine';
import { gateOf } from '@lockstep/tenants';
import type { ResponseHeader } from '../gen/rpc.ts';
import { ProcedureId } from '../procedures/outcome.ts';
import { formerClusterId } from '../state/former-cluster.ts';
import {
  CANCELLED,
  type Call,
  type Done,
  type EtcdPorts,
  type RpcError,
  rpcError,
} from '../wire/call.ts';
import { ClientConnection } from '../wire/connection.ts';
import { etcdErrorOf } from '../wire/errors.ts';
import { FairGate } from '../wire/fair-gate.ts';
import { Identity } from './auth/identity.ts';
import { Passwords } from './auth/passwords.ts';
import { SimpleTokens } from './auth/simple-tokens.ts';
import type { Tokens } from './auth/tokens.ts';
import type { CallTimes } from './call-times.ts';
import { CallWaiter, type LateWaiter } from './call-waiter.ts';
import { HealthCounts } from './health-counts.ts';
import type { WatchHub } from './hub.ts';
import { EtcdMetrics } from './metrics.ts';
import { ClientVersions, type RpcCount } from './rpc-counts.ts';

export { CommandReply } from './command-reply.ts';

/** Settings that etcd takes as flags and that clients can notice. Defaults follow etcd 3.6. */
export interface EtcdServerSettings {
  /** Reported by Status and /version. Clients enable features by it. */
  readonly version: string;
  readonly requestBytesMax: number;
  readonly txnOperationsMax: number;
  readonly electionTimeoutMs: number;
  /** The scheme of the peer URLs in the member list. */
  readonly peerScheme: 'http' | 'https';
  readonly watchProgressIntervalMs: number;
  /** How long an unused token stays valid. */
  readonly authTokenTtlMs: number;
  /** Each step doubles the work of hashing a password. */
  readonly bcryptCost: number;
  /** Authenticate a client without a token by the name in its certificate. */
  readonly certificatesNameUsers: boolean;
  /** Report call durations in /metrics. */
  readonly timesCalls: boolean;
  /** Origins of web pages that may send HTTP requests; `*` is any. Others are refused. */
  readonly corsOrigins: readonly string[];
  /** Host names accepted over plain HTTP; `*` is any. */
  readonly hosts: readonly string[];
  /** Whether any protocol requires authentication; see `mayAdminister`. Default: none does. */
  readonly isProtected?: IsProtected | undefined;
  /** Without it, a snapshot has only etcd's data. */
  readonly otherProtocols?: {
    /** Those that have stored data, now or earlier. */
    used(): readonly string[];
    /** Called for each snapshot. If any are unreadable, it has only etcd's data. */
    saved(unreadable: readonly string[]): void;
  };
  readonly audit?: Audit | undefined;
  readonly meter?: RequestMeter | undefined;
  /** Until it opens, gRPC connections wait, and so do calls that would be refused. */
  readonly startGate?: StartGate | undefined;
}

export const DEFAULT_SETTINGS: EtcdServerSettings = {
  version: '3.6.14',
  requestBytesMax: LIMITS.commandBytesMaxEtcd,
  txnOperationsMax: 128,
  electionTimeoutMs: 1000,
  peerScheme: 'http',
  watchProgressIntervalMs: 600_000,
  authTokenTtlMs: 300_000,
  bcryptCost: 10,
  certificatesNameUsers: false,
  timesCalls: false,
  corsOrigins: [],
  hosts: ['*'],
};

/** How many replies of megabytes a member makes at a time, and how many scans for a few rows. */
const LARGE_REPLIES_MAX = 3;
const SCANS_MAX = 8;

/** The scheduler's kind of each procedure's commands, unless the request names a closer one. */
const KINDS = new Map<number, string>(
  Object.entries(ProcedureId).map(([name, id]) => [id, `etcd ${name}`]),
);

/** The state that the etcd services of one member share. */
export class EtcdServer {
  readonly replica: Replica;
  readonly ports: EtcdPorts;
  readonly settings: EtcdServerSettings;
  readonly hub: WatchHub;
  /** By path; gRPC only. */
  readonly rpcCounts = new Map<string, RpcCount>();
  readonly clientVersions = new ClientVersions();
  /** By path; empty unless calls are timed. */
  readonly callTimes = new Map<string, CallTimes>();
  readonly healthCounts = new HealthCounts();
  readonly identity: Identity;
  readonly passwords: Passwords;
  /** Open streams, so that a drain can end them. */
  readonly streams = new Set<{ end(error?: RpcError): void }>();
  readonly metrics: EtcdMetrics;
  readonly largeReplies = new FairGate(LARGE_REPLIES_MAX);
  readonly scans = new FairGate(SCANS_MAX);
  readonly #clients: Clients;
  /** Shared by the calls that name no connection. */
  #inProcess: ClientConnection | undefined;
  readonly #writer = new BinaryWriter(16_384);
  /** False until this process has known a leader. etcd serves no client before that. */
  hadLeader = false;
  #leaderlessSinceMs: number | undefined;
  #record: MemberRecord | undefined;
  /** The command being written, and why it must not be proposed. */
  #write: CallWaiter | undefined;
  #refusal: RpcError | undefined;

  constructor(
    replica: Replica,
    ports: EtcdPorts,
    settings: EtcdServerSettings,
    hub: WatchHub,
    tokens: Tokens = new SimpleTokens(replica, ports, settings.authTokenTtlMs),
  ) {
    this.replica = replica;
    this.ports = ports;
    this.settings = settings;
    this.hub = hub;
    this.#clients = replica.clients;
    this.metrics = new EtcdMetrics(this);
    this.identity = new Identity(
      replica,
      tokens,
      settings.certificatesNameUsers,
      gateOf(replica, ports.clock),
    );
    this.passwords = new Passwords(settings.bcryptCost);
    this.#lookForLeader();
    hub.onChanged(() => this.#lookForLeader());
  }

  /** Registers a connection with the scheduler. Call its client's `end` when it has closed. */
  connect(from: Omit<Connection, 'protocol' | 'describe'>): ClientConnection {
    const leases = () => connection.leases(this.hasLease);
    const describe: Connection['describe'] = () => ({
      user: this.identity.nameOf(connection.principal),
      library: connection.userAgent,
      get leases() {
        return leases();
      },
    });
    const client = this.#clients.connect({ ...from, protocol: 'etcd', describe });
    const connection = new ClientConnection(client);
    return connection;
  }

  connectionOf(call: Call): ClientConnection {
    const { connection } = call;
    if (connection !== undefined) return connection;
    this.#inProcess ??= this.connect({ host: 'in-process', close: () => undefined });
    return this.#inProcess;
  }

  readonly hasLease = (lease: LeaseHandle): boolean =>
    this.replica.state.lease(lease) !== undefined;

  #lookForLeader(): void {
    this.hadLeader ||= this.hasLeader;
    // The time in which the log is replayed does not count.
    if (this.hasLeader || !this.replica.serving) this.#leaderlessSinceMs = undefined;
    else this.#leaderlessSinceMs ??= this.ports.clock.monotonicMs();
  }

  /** A voter's record is cached: its id never changes and it is never demoted. */
  get #member(): MemberRecord | undefined {
    if (this.#record === undefined || this.#record.learner) {
      const { member, state } = this.replica;
      this.#record = state.members().find((record) => record.id === member);
    }
    return this.#record;
  }

  get memberId(): bigint {
    return this.#member?.etcdId ?? 0n;
  }

  get isLearner(): boolean {
    return this.#member?.learner ?? false;
  }

  get hasLeader(): boolean {
    return this.replica.status().leader !== 0;
  }

  /**
   * True after an election timeout without a leader. During a shorter gap, `hasleader` calls wait
   * for the next leader, because clients do not retry a watch that is refused for lack of one.
   */
  get isLeaderless(): boolean {
    const since = this.#leaderlessSinceMs;
    if (since === undefined || this.hasLeader) return false;
    return this.ports.clock.monotonicMs() - since >= this.settings.electionTimeoutMs;
  }

  header(revision = this.replica.state.revision): ResponseHeader {
    const { state } = this.replica;
    return {
      clusterId: formerClusterId(state) ?? state.clusterId,
      memberId: this.memberId,
      revision,
      raftTerm: state.appliedTerm,
    };
  }

  /**
   * Starts a command as the caller. Append the arguments to the writer, then call `submit`. The
   * caller is authorized at apply.
   */
  command(procedure: number, call: Call, kind = KINDS.get(procedure) ?? 'etcd'): BinaryWriter {
    const isRelease =
      procedure === ProcedureId.DeleteRange || procedure === ProcedureId.LeaseRevoke;
    this.#write = new CallWaiter(call, kind, isRelease, this.ports.clock);
    const caller = this.identity.principalOf(call);
    const known = typeof caller === 'number';
    this.#refusal = known ? undefined : rpcError(caller);
    return writeCommandHead(this.#writer, procedure, 1, known ? caller : ANONYMOUS);
  }

  /** Call it after `command`, if the command's cost depends on the stored data. */
  expect(estimate: () => Estimate): void {
    this.#write!.estimate = estimate;
  }

  /** Proposes the command when that is fair, unless it is too large or its caller is unknown. */
  submit(writer: BinaryWriter, waiter: LateWaiter, refused: Done<never>, deferred = false): void {
    const size = writer.length;
    // The bytes are held only until apply, so they need no copy. This empties the writer.
    const command = writer.cut();
    const write = this.#write!;
    this.#write = undefined;
    if (this.#refusal !== undefined) refused(this.#refusal);
    else if (size > this.settings.requestBytesMax) refused(rpcError('REQUEST_TOO_LARGE'));
    else {
      const connection = this.connectionOf(write.call);
      write.arrival = connection.client.input.before(0);
      write.encoded(command, waiter, refused, deferred);
      if (!connection.write(write)) refused(rpcError('TOO_MANY_REQUESTS'));
    }
  }

  /** Runs one short step of a call in its flow, unless the call is cancelled by then. */
  step(call: Call, failed: (error: RpcError) => void, run: () => void, kind = 'etcd step'): void {
    this.connectionOf(call).reads.read(kind, 0, () => {
      if (call.cancelled) failed(CANCELLED);
      else run();
    });
  }

  /** Runs a linearizable read as a step of the call. */
  read(
    call: Call,
    failed: (error: RpcError) => void,
    run: (clusterMs: number) => void,
    kind?: string,
  ): void {
    this.readIndex(({ clusterMs }) => this.step(call, failed, () => run(clusterMs), kind), failed);
  }

  /** Runs `reached` once local state holds all that was committed before this call. */
  readIndex(
    reached: (times: { readonly clusterMs: number; readonly wallMs: number }) => void,
    failed: (error: RpcError) => void,
  ): void {
    const waiter: ReadIndexWaiter = {
      reached,
      failed: (error) => failed(rpcError(etcdErrorOf(error))),
    };
    this.replica.readIndex(waiter);
  }
}
