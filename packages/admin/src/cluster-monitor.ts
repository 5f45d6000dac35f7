import type { Clock, MemberId, Timer } from '@lockstep/model';
import { every } from '@lockstep/model';
import {
  backgroundSink,
  memberName,
  type QuorumLoss,
  type Replica,
  type ReplicaStatus,
} from '@lockstep/replica';
import type { MemberRecord } from '@lockstep/state-machine';
import type { Alarm, BackupView, ClusterEvent, ClusterView, MemberView } from './api.ts';
import { type Audit, describeAct } from './audit.ts';
import { backupAlarms } from './backup/monitoring.ts';
import { BridgeMonitor, type BridgeMonitorOptions } from './bridges/bridge-monitor.ts';
import { ClientMonitor } from './clients/client-monitor.ts';
import { clusterAlarms, tokenAlarms, withoutConsequences } from './cluster-alarms.ts';
import { ClusterJournal } from './cluster-journal.ts';
import type { Instruments } from './instruments.ts';
import { decodeReport, encodeReport, type MemberReport, REPORT_GOSSIP } from './member-report.ts';
import { type CertificateFile, ownAlarms } from './own-alarms.ts';
import type { ApiRoute } from './route.ts';
import { spaceAlarms, tenantAlarms } from './tenants/limits.ts';
import { viewForTenant } from './tenants/monitoring.ts';
import { TenantAudit } from './tenants/tenant-audit.ts';
import type { TenantCaller } from './tenants/tenant-scope.ts';
import { TrafficSampler, type TrafficSamples, totalTraffic } from './traffic.ts';

const TICK_MS = 1000;
/** A report expires after this many ticks. Ticks do not advance while this process is paused. */
const REPORT_TICKS = 3;
const EVENTS_MAX = 200;
const LOAD_TICKS = 3;

export interface ClusterMonitorOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly instruments?: Instruments;
  /** The certificates that this member uses at present. */
  readonly certificates?: () => readonly CertificateFile[];
  readonly peersSecured?: boolean;
  /** The sorted fingerprints of the admin tokens that this member accepts at present. */
  readonly adminTokens?: () => readonly string[];
  /** The release that a member runs. Defaults to the version in its record. */
  readonly releaseOf?: (member: MemberRecord) => string;
  /** Without it, there are no alarms about bridges. */
  readonly bridges?: BridgeMonitorOptions;
  /** The time for which the event loop has been busy so far. */
  readonly busyMs?: () => number;
  readonly onEvent?: (event: ClusterEvent, fields?: object) => void;
}

/** Runs once a second on one member. The others learn its alarms by gossip. */
export type AlarmCheck = () => readonly Alarm[];

interface Received {
  readonly report: MemberReport;
  readonly tick: number;
  /** Computed on arrival. Against a later commit index, the report's age would appear as lag. */
  readonly lag: number;
}

/**
 * The health of the whole cluster as one member sees it, and the recent events. Members exchange
 * reports by gossip, outside the log, so the view needs no quorum.
 */
export class ClusterMonitor {
  readonly bridges: BridgeMonitor | undefined;
  /** Undefined for a replica that does not know its clients. */
  readonly clients: ClientMonitor | undefined;
  /** Set by a member that runs a continuous backup. */
  backup: () => BackupView | undefined = () => undefined;
  readonly #options: ClusterMonitorOptions;
  readonly #quorumLoss: QuorumLoss;
  readonly #journal: ClusterJournal;
  readonly #sampler = new TrafficSampler();
  readonly #received = new Map<MemberId, Received>();
  readonly #events: ClusterEvent[] = [];
  /** Its lines are not remembered as events, of which there is room for only a few. */
  readonly #tenantAudit = new TenantAudit((text, fields) => {
    const [sequence, at] = [this.#sequence, this.wallMs];
    this.#options.onEvent?.({ kind: 'audit', sequence, at, level: 'info', text }, fields);
  });
  readonly #unsubscribe: () => void;
  readonly #checks: AlarmCheck[] = [];
  #follower: ((event: ClusterEvent) => void) | undefined;
  #checked: Alarm[] = [];
  readonly #load: { readonly atMs: number; readonly busyMs: number }[] = [];
  #lastSnapshotAt = 0;
  #sequence = 0;
  #ticks = 0;
  #tickedMs: number;
  #timer: Timer;
  #traffic: TrafficSamples = {};

  constructor(options: ClusterMonitorOptions) {
    const { replica, clock } = options;
    this.#options = options;
    this.bridges = options.bridges && new BridgeMonitor(replica, clock, options.bridges);
    this.clients = replica.clients && new ClientMonitor(replica, replica.clients, clock);
    this.addCheck(() => this.clients?.tick() ?? []);
    this.addCheck(() => tenantAlarms(replica.state));
    this.addCheck(() => spaceAlarms(replica.state));
    this.#quorumLoss = replica.quorumLoss;
    this.#journal = new ClusterJournal(replica, this.nameOf, this.record.bind(this));
    this.#unsubscribe = replica.subscribe(
      backgroundSink({
        gossip: (from, name, payload) => {
          if (name === REPORT_GOSSIP) this.#receive(from, payload);
        },
        changed: () => this.#journal.followLeadership(replica.status(), this.#quorumLoss),
      }),
    );
    this.#tickedMs = clock.monotonicMs();
    this.#timer = every(clock, TICK_MS, () => this.#tick());
    this.#journal.followLeadership(replica.status(), this.#quorumLoss);
  }

  addCheck(check: AlarmCheck): void {
    this.#checks.push(check);
  }

  view(): ClusterView {
    const { replica, clock, instruments } = this.#options;
    const { state, inContact: quorum } = replica;
    const status = replica.status();
    const members = state.members().map((record) => this.#memberView(record, status));
    const reports = members.flatMap(({ id }) => this.#recent(id, status)?.report ?? []);
    const connectionError = (id: MemberId) => instruments?.connectionFailures.get(id)?.reason;
    const tokensOf = (id: MemberId) =>
      id === replica.member
        ? this.#options.adminTokens?.()
        : this.#recent(id, status)?.report.adminTokens;
    const alarms = withoutConsequences([
      ...clusterAlarms({ state, status, quorum, members, connectionError }),
      ...tokenAlarms(members, tokensOf),
      ...(this.bridges?.alarms() ?? []),
      ...distinct([...this.#ownAlarms(status), ...reports.flatMap((report) => report.alarms)]),
    ]);
    return {
      at: clock.wallMs(),
      clusterId: state.clusterId.toString(16).padStart(16, '0'),
      self: this.nameOf(replica.member),
      leader: status.leader === 0 ? undefined : this.nameOf(status.leader),
      quorum,
      term: status.term,
      revision: status.revision,
      members,
      alarms: alarms.sort((a, b) => Number(b.level === 'error') - Number(a.level === 'error')),
      traffic: totalTraffic([this.#traffic, ...reports.map((report) => report.traffic)]),
      backup: this.backup(),
    };
  }

  viewFor(tenant: TenantCaller | undefined): ClusterView {
    const view = this.view();
    return tenant ? viewForTenant(view, this.#options.replica.state, tenant.rights()) : view;
  }

  /** The remembered events with a higher sequence number, oldest first. 0 gives all. */
  eventsAfter(sequence: number): ClusterEvent[] {
    return this.#events.filter((event) => event.sequence > sequence);
  }

  /** Passes the remembered events to `follower`, and then each new one. */
  followEvents(follower: (event: ClusterEvent) => void): void {
    this.#follower = follower;
    for (const event of this.#events) follower(event);
  }

  get wallMs(): number {
    return this.#options.clock.wallMs();
  }

  /** Adds an event, and passes it to `onEvent`, with `fields` for a structured log. */
  record(
    kind: ClusterEvent['kind'],
    level: ClusterEvent['level'],
    text: string,
    fields?: object,
  ): void {
    const at = this.#options.clock.wallMs();
    const event: ClusterEvent = { kind, sequence: ++this.#sequence, at, level, text };
    if (this.#events.push(event) > EVENTS_MAX) this.#events.shift();
    this.#follower?.(event);
    this.#options.onEvent?.(event, fields);
  }

  readonly audit: Audit = (act) => {
    const { action, caller, tenant } = act;
    if (action === 'download snapshot') this.#lastSnapshotAt = this.#options.clock.wallMs();
    if (tenant !== undefined) this.#tenantAudit.record(tenant, act);
    else this.record('audit', 'info', describeAct(act), { action, caller });
  };

  /** In ms since 1970; 0 if there was none. */
  get lastSnapshotAt(): number {
    return this.#lastSnapshotAt;
  }

  get leaderChanges(): number {
    return this.#journal.leaderChanges;
  }

  readonly nameOf = (member: MemberId): string => memberName(this.#options.replica.state, member);

  close(done: () => void = () => {}): void {
    this.#timer.cancel();
    this.#unsubscribe();
    this.clients?.close();
    done();
  }

  #receive(from: MemberId, payload: Uint8Array): void {
    const report = decodeReport(payload);
    if (report === undefined) return;
    const { commitIndex } = this.#options.replica.status();
    const lag = Math.max(0, Math.max(commitIndex, report.commitIndex) - report.appliedIndex);
    this.#received.set(from, { report, tick: this.#ticks, lag });
    this.bridges?.receive(from, report.access);
  }

  #tick(): void {
    const { replica, clock, instruments } = this.#options;
    const nowMs = clock.monotonicMs();
    const status = replica.status();
    const lateMs = nowMs - this.#tickedMs - TICK_MS;
    if (lateMs > TICK_MS) {
      const seconds = (lateMs / 1000).toFixed(1);
      this.record('alarm', 'info', `This process was paused or busy for at least ${seconds} s.`);
    }
    this.#ticks++;
    this.#tenantAudit.tick();
    this.#traffic = this.#sampler.sample(instruments?.meters ?? new Map(), nowMs - this.#tickedMs);
    this.#tickedMs = nowMs;
    const busyMs = this.#options.busyMs?.() ?? 0;
    if (this.#load.push({ atMs: nowMs, busyMs }) > LOAD_TICKS + 1) this.#load.shift();
    this.#checked = this.#checks.flatMap((check) => check());
    // A member may restart with a release that sends no reports.
    for (const id of this.#received.keys()) if (!isConnected(id, status)) this.#received.delete(id);
    if (status.peers.length > 0) replica.gossip(REPORT_GOSSIP, encodeReport(this.#report(status)));
    this.bridges?.tick();
    const { alarms, members } = this.view();
    const self = members.find(({ id }) => id === replica.member);
    this.#journal.followLeadership(status, this.#quorumLoss);
    this.#journal.tick(status, alarms, self);
  }

  #report(status: ReplicaStatus): MemberReport {
    return {
      isCandidate: isCandidate(status),
      commitIndex: status.commitIndex,
      appliedIndex: status.appliedIndex,
      missing: missingEntries(status),
      alarms: this.#ownAlarms(status),
      traffic: this.#traffic,
      access: this.bridges?.report(),
      adminTokens: this.#options.adminTokens?.(),
      busyShare: this.#busyShare(),
    };
  }

  #ownAlarms(status: ReplicaStatus): Alarm[] {
    const { replica, clock, instruments, certificates, peersSecured = false } = this.#options;
    const name = this.nameOf(replica.member);
    const alarms = ownAlarms({
      name,
      status,
      quorum: replica.inContact,
      nowMs: clock.wallMs(),
      instruments,
      certificates: certificates?.() ?? [],
      peersSecured,
      busyShare: this.#busyShare(),
      leaderBusyShare: this.#received.get(status.leader)?.report.busyShare ?? 0,
      members: replica.state.members(),
      nameOf: this.nameOf,
    });
    return [...alarms, ...backupAlarms(name, this.backup()), ...this.#checked];
  }

  #busyShare(): number {
    const [first, last] = [this.#load[0], this.#load.at(-1)];
    if (first === undefined || last === undefined || last.atMs === first.atMs) return 0;
    return (last.busyMs - first.busyMs) / (last.atMs - first.atMs);
  }

  #recent(member: MemberId, status: ReplicaStatus): Received | undefined {
    const received = this.#received.get(member);
    const isRecent = received !== undefined && this.#ticks - received.tick <= REPORT_TICKS;
    return isRecent && isConnected(member, status) ? received : undefined;
  }

  #memberView(record: MemberRecord, status: ReplicaStatus): MemberView {
    const { id, addresses } = record;
    const isSelf = id === status.member;
    const recent = this.#recent(id, status);
    const sendsNoReports = !this.#received.has(id) && isConnected(id, status);
    const reachable = isSelf || recent !== undefined || sendsNoReports;
    const lag = isSelf ? this.#ownLag(status) : (recent?.lag ?? this.#lagByLeader(id, status));
    const roleOf = (): MemberView['role'] => {
      if (id === status.leader) return 'leader';
      if (!status.configuration.voters.includes(id)) return 'learner';
      if (!reachable) return 'unknown';
      return (isSelf ? isCandidate(status) : recent?.report.isCandidate) ? 'candidate' : 'follower';
    };
    return {
      id,
      name: this.nameOf(id),
      role: roleOf(),
      reachable,
      ...(lag !== undefined && { lag }),
      version: this.#options.releaseOf?.(record) ?? record.version,
      addresses,
    };
  }

  /** A member that catches up learns the commit index only as far as its own log reaches. */
  #ownLag(status: ReplicaStatus): number {
    const leaders = this.#recent(status.leader, status)?.report.commitIndex ?? 0;
    return Math.max(0, Math.max(status.commitIndex, leaders) - status.appliedIndex);
  }

  #lagByLeader(member: MemberId, status: ReplicaStatus): number | undefined {
    const leaders = this.#recent(status.leader, status)?.report.missing;
    return (leaders ?? missingEntries(status))[member];
  }
}

export const clusterRoute = (monitor: ClusterMonitor): ApiRoute => ({
  method: 'GET',
  path: '/api/cluster',
  tenants: true,
  answer: async ({ tenant }) => monitor.viewFor(tenant),
});

/** Several members may report the same alarm about the whole cluster. */
const distinct = (alarms: readonly Alarm[]): Alarm[] =>
  alarms.filter(
    ({ id, member }, at) => member !== undefined || alarms.findIndex((one) => one.id === id) === at,
  );

const isCandidate = ({ role }: ReplicaStatus): boolean => role.endsWith('candidate');

const isConnected = (member: MemberId, { peers }: ReplicaStatus): boolean =>
  peers.some(({ id, connected }) => id === member && connected);

/** Only the leader knows this, and only for members that have responded in its term. */
function missingEntries({ role, peers, commitIndex }: ReplicaStatus): Record<string, number> {
  const known = role === 'leader' ? peers.filter(({ match }) => match > 0) : [];
  return Object.fromEntries(known.map(({ id, match }) => [id, Math.max(0, commitIndex - match)]));
}
