import type { Audit, IsProtected } from '@lockstep/listener';
import { ANONYMOUS, BinaryWriter, LIMITS, writeCommandHead } from '@lockstep/model';
import type { CommandWaiter, ReadIndexWaiter, Replica, RequestMeter } from '@lockstep/replica';
import { readIndex } from '@lockstep/replica';
import type { MemberRecord } from '@lockstep/state-machine';
import type { ResponseHeader } from '../gen/rpc.ts';
import { type Call, type Done, type EtcdPorts, type RpcError, rpcError } from '../wire/call.ts';
import { etcdErrorOf } from '../wire/errors.ts';
import { Identity } from './auth/identity.ts';
import { Passwords } from './auth/passwords.ts';
import { SimpleTokens } from './auth/simple-tokens.ts';
import type { Tokens } from './auth/tokens.ts';
import type { CallTimes } from './call-times.ts';
import { HealthCounts } from './health-counts.ts';
import type { WatchHub } from './hub.ts';
import { EtcdMetrics } from './metrics.ts';
import type { RpcCount } from './rpc-counts.ts';

export { CommandReply } from './command-reply.ts';

/** What etcd sets by flags and a client can notice; defaults are those of etcd 3.6. */
export interface EtcdServerSettings {
  /** Reported by Status and /version; clients switch features on by it. */
  readonly version: string;
  readonly requestBytesMax: number;
  readonly txnOperationsMax: number;
  readonly electionTimeoutMs: number;
  /** How members reach each other: stands before their addresses. */
  readonly peerScheme: 'http' | 'https';
  readonly watchProgressIntervalMs: number;
  /** How long a login lasts that is not used. */
  readonly authTokenTtlMs: number;
  /** Work put into each password hash: one more doubles it. */
  readonly bcryptCost: number;
  /** A client without a token is the user that his certificate names. */
  readonly certificatesNameUsers: boolean;
  /** Whether /metrics tells how long calls take. */
  readonly timesCalls: boolean;
  /** Origins of web pages that may send HTTP requests; `*` is any. Others are refused. */
  readonly corsOrigins: readonly string[];
  /** What this server may be called in plain HTTP; `*` is anything. */
  readonly hosts: readonly string[];
  /** Whether any protocol requires authentication; see `mayAdminister`. Left out: none does. */
  readonly isProtected?: IsProtected | undefined;
  readonly audit?: Audit | undefined;
  readonly meter?: RequestMeter | undefined;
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

/** What the services of one member's etcd server share. */
export class EtcdServer {
  readonly replica: Replica;
  readonly ports: EtcdPorts;
  readonly settings: EtcdServerSettings;
  readonly hub: WatchHub;
  /** By path; gRPC only. */
  readonly rpcCounts = new Map<string, RpcCount>();
  /** By path; empty unless calls are timed. */
  readonly callTimes = new Map<string, CallTimes>();
  readonly healthCounts = new HealthCounts();
  /** Who asks, and what he may do. */
  readonly identity: Identity;
  readonly passwords: Passwords;
  /** Open streams, which end only when somebody ends them. */
  readonly streams = new Set<{ end(error?: RpcError): void }>();
  readonly metrics: EtcdMetrics;
  readonly #writer = new BinaryWriter(16_384);
  #leaderlessSinceMs: number | undefined;
  #record: MemberRecord | undefined;
  /** Why the command being written must not be proposed. */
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
    this.metrics = new EtcdMetrics(this);
    this.identity = new Identity(replica, tokens, settings.certificatesNameUsers);
    this.passwords = new Passwords(settings.bcryptCost);
    this.#lookForLeader();
    hub.onChanged(() => this.#lookForLeader());
  }

  #lookForLeader(): void {
    // The time in which the log is replayed does not count.
    if (this.hasLeader || !this.replica.serving) this.#leaderlessSinceMs = undefined;
    else this.#leaderlessSinceMs ??= this.ports.clock.monotonicMs();
  }

  /** This member's record. A voter's is kept: its id never changes and it is never demoted. */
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
   * No leader for an election timeout. Anything shorter is a change of leaders: those who insist on
   * one wait for the next, since clients end a watch for good when it is refused for want of one.
   */
  get isLeaderless(): boolean {
    const since = this.#leaderlessSinceMs;
    if (since === undefined || this.hasLeader) return false;
    return this.ports.clock.monotonicMs() - since >= this.settings.electionTimeoutMs;
  }

  /** A header at the present, or naming another revision. */
  header(revision = this.replica.state.revision): ResponseHeader {
    const { state } = this.replica;
    return {
      clusterId: state.clusterId,
      memberId: this.memberId,
      revision,
      raftTerm: state.appliedTerm,
    };
  }

  /**
   * Starts a command in the name of who calls; append the arguments to the writer, then `submit`.
   * What he may do is judged when it applies.
   */
  command(procedure: number, call: Call): BinaryWriter {
    const caller = this.identity.principalOf(call);
    const known = typeof caller === 'number';
    this.#refusal = known ? undefined : rpcError(caller);
    return writeCommandHead(this.#writer, procedure, 1, known ? caller : ANONYMOUS);
  }

  /** Proposes what the writer of `command` holds, unless it is larger than a request may be or
   * nobody knows who asks. */
  submit(
    writer: BinaryWriter,
    waiter: CommandWaiter,
    refused: Done<never>,
    unhurried = false,
  ): void {
    const size = writer.length;
    // Held until it is applied: not long enough to need a copy. Empties the writer.
    const command = writer.cut();
    if (this.#refusal !== undefined) refused(this.#refusal);
    else if (size > this.settings.requestBytesMax) refused(rpcError('REQUEST_TOO_LARGE'));
    else this.replica.submit(command, waiter, unhurried);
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
    readIndex(this.replica, waiter);
  }

  /** @deprecated Use `readIndex`. */
  barrier(...args: Parameters<EtcdServer['readIndex']>): void {
    this.readIndex(...args);
  }
}
