import {
  type Index,
  LeaseKind,
  type MemberId,
  NO_MEMBER,
  probe,
  type RenewalGroup,
  type Timer,
} from '@lockstep/model';
import { NONE, SINCE, withItem } from '@lockstep/model/internal';
import type { Arrivals } from '../clients/arrivals.ts';
import type { Consensus, Data, Host, Peers, Requests } from '../host.ts';
import type { Contact } from '../membership/contact.ts';
import type { EntryTimes, Proposer } from '../requests/proposer.ts';
import type { ClusterClock } from './cluster-clock.ts';
import { tickDue } from './leadership.ts';

/** Keeps a forwarded run well below the frame limit. */
const FORWARD_RUN_BYTES_MAX = 2 * 1024 * 1024;
const FORWARD_RUN_COMMANDS_MAX = 10_000;

/** An entry with this many commands indicates many concurrent writers. */
const LARGE_ENTRY_COMMANDS = 16;
/** Limits the wait for a large entry's commit, since a majority may be far away. */
const ENTRY_WAIT_MS_MAX = 5;
/** Limits a new leader's wait for the backlog of a member that it has not heard lately. */
const PEERS_WAIT_MS_MAX = 100;

interface TermStart {
  readonly index: Index;
  readonly ms: number;
}

interface GathererHost extends Host, Peers, Consensus, Requests, Pick<Data, 'machine' | 'writer'> {
  readonly contact: Contact;
  readonly arrivals: Arrivals;
  readonly clusterClock: ClusterClock;
  readonly proposer: Proposer;
  readonly duties: { begin(): void };
}

/** Proposes an iteration's commands and renewals, or forwards them to the leader. */
export class Gatherer {
  readonly #host: GathererHost;
  readonly #proposer: Proposer;
  readonly #times = (): EntryTimes => this.#host.leaderTimes;
  #renewalTimer: Timer | undefined;
  #entryTimer: Timer | undefined;
  #deferralTimer: Timer | undefined;
  #wasLeader = false;
  /** Set until the connected members have answered this leader's first entry. */
  #termStart: TermStart | undefined;
  #thawedMs = Number.NEGATIVE_INFINITY;

  constructor(host: GathererHost) {
    this.#host = host;
    this.#proposer = host.proposer;
  }

  /** Directs this member's commands and renewals to the current leader. */
  followLeader(nowMs: number): void {
    const { engine, forwarder, leads } = this.#host;
    const { leader, term } = engine;
    if (leads) this.#proposer.enterTerm(term);
    else if (this.#host.contact.isLeading(leader, nowMs))
      this.#proposer.queue.servedAt(this.#host.contact.heardMs(leader));
    if (leads !== this.#wasLeader) {
      this.#wasLeader = leads;
      if (!leads) this.#proposer.clear();
      this.#termStart = leads ? { index: engine.lastIndex, ms: nowMs } : undefined;
      this.#host.duties.begin();
      this.#host.renewals.resend();
      if (leads) probe('became leader');
      else probe('lost leadership');
    }
    forwarder.retarget(leader, this.#host.linkOf(leader), term, nowMs);
  }

  gather(nowMs: number): void {
    if (this.#host.leads) this.#propose(nowMs);
    else this.#forward(nowMs);
    this.#limitDeferral();
    const delayMs = this.#host.renewals.delayMs(nowMs);
    // With a delay of 0 the renewals wait for a leader, whose messages wake the loop.
    if (delayMs === undefined || delayMs === 0 || this.#renewalTimer !== undefined) return;
    this.#renewalTimer = this.#host.options.clock.setTimer(delayMs, this.#renewalsDue);
  }

  readonly #renewalsDue = (): void => {
    this.#renewalTimer = undefined;
    this.#host.wake();
  };

  /** The members whose waiters may be gone, although their incarnations have not ended yet. */
  unreachable(nowMs: number): readonly MemberId[] | undefined {
    if (!this.#datesRuns) return undefined;
    const { voters, votersOutgoing, learners } = this.#host.configuration;
    const hasOthers = votersOutgoing.length + learners.length > 0;
    let members: readonly MemberId[] = NONE;
    for (const id of hasOthers ? voters.concat(votersOutgoing, learners) : voters) {
      if (this.#isUnreachable(id, nowMs) && !members.includes(id)) members = withItem(members, id);
    }
    return members.length === 0 ? undefined : members;
  }

  #isUnreachable(id: MemberId, nowMs: number): boolean {
    const { machine, settings, contact, arrivals } = this.#host;
    if (id === settings.member) return false;
    const silenceMs = Math.max(settings.electionMs / 2, 3 * settings.heartbeatMs);
    const hasListened = this.#termStart === undefined && nowMs - arrivals.thawedMs > silenceMs;
    const isSilent = hasListened && !contact.heardWithin(id, silenceMs, nowMs);
    if (this.#host.isLinked(id) && !isSilent) return false;
    return machine.leaseById(LeaseKind.Member, BigInt(id)) !== undefined;
  }

  /** Nothing can overtake the commands of a member that is alone. */
  get #datesRuns(): boolean {
    const { machine, configuration } = this.#host;
    const { voters, votersOutgoing, learners } = configuration;
    const isAlone = voters.length + votersOutgoing.length + learners.length === 1;
    return !isAlone && machine.featureLevel >= SINCE.overtaking;
  }

  stop(): void {
    this.#renewalTimer?.cancel();
    this.#entryTimer?.cancel();
    this.#deferralTimer?.cancel();
  }

  /** Sends deferred commands alone if no other command arrives in time. */
  #limitDeferral(): void {
    const { forwarder, options, settings } = this.#host;
    if (!forwarder.hasDeferred) {
      this.#deferralTimer?.cancel();
      this.#deferralTimer = undefined;
      return;
    }
    const delayMs = 2 * (settings.deferralMs ?? 0);
    this.#deferralTimer ??= options.clock.setTimer(delayMs, this.#deferralOver);
  }

  readonly #deferralOver = (): void => {
    const { forwarder } = this.#host;
    this.#deferralTimer = undefined;
    probe('deferred command goes alone');
    forwarder.flush();
    this.#host.wake();
  };

  #takeRenewals(nowMs: number): RenewalGroup | undefined {
    const { renewals } = this.#host;
    const group = renewals.take(nowMs);
    // Enough renewals are waiting but more just arrived: check again in the next iteration.
    if (group === undefined && renewals.delayMs(nowMs) === 0) this.#host.wake();
    return group;
  }

  #propose(nowMs: number): void {
    const { engine, machine, settings, clusterClock, writer } = this.#host;
    const group = this.#takeRenewals(nowMs);
    if (group !== undefined) this.#proposer.takeRenewals(group);
    if (tickDue(engine, machine, clusterClock.now)) this.#proposer.takeTick();
    const held = writer.backlogBytes > settings.imageBacklogBytesMax;
    if (held) probe('proposals held');
    const waits = this.#awaitsBacklogs(nowMs) || held || this.#entryGrows(nowMs);
    const { queue } = this.#proposer;
    if (!waits) {
      if (queue.length > 0) this.#host.forwarder.flush();
      this.#takeRuns(settings.member, nowMs);
    }
    this.#proposer.propose(engine, this.#times, waits, nowMs);
    const isWaiting = this.#termStart !== undefined || queue.isCatchingUp(nowMs);
    if (isWaiting || (!waits && queue.length > 0)) this.#wakeIn(ENTRY_WAIT_MS_MAX);
  }

  /** After an election or a freeze, commands wait until the older ones of all members are here. */
  #awaitsBacklogs(nowMs: number): boolean {
    const { engine, arrivals } = this.#host;
    if (arrivals.isSettling(nowMs)) return true;
    const start = this.#termStart;
    if (start === undefined && this.#thawedMs === arrivals.firstThawedMs) return false;
    if (start !== undefined && this.#datesRuns && this.#awaitsPeers(start, nowMs)) return true;
    this.#termStart = undefined;
    this.#thawedMs = arrivals.firstThawedMs;
    this.#proposer.queue.catchUp(
      engine.lastIndex,
      this.#datesRuns ? nowMs : Number.NEGATIVE_INFINITY,
    );
    return false;
  }

  /** A member sends its backlog as soon as it hears of this leader, so before any answer. */
  #awaitsPeers(start: TermStart, nowMs: number): boolean {
    const { engine, contact, settings } = this.#host;
    const { electionMs, member } = settings;
    return engine.status().peers.some(({ id, match }) => {
      if (id === member || match >= start.index || contact.ackedMs(id) > start.ms) return false;
      const isAlive = contact.heardMs(id) > start.ms - electionMs / 2;
      const limitMs = isAlive ? electionMs / 2 : PEERS_WAIT_MS_MAX;
      return nowMs - start.ms < limitMs && this.#host.isLinked(id);
    });
  }

  #wakeIn(ms: number): void {
    this.#entryTimer ??= this.#host.options.clock.setTimer(ms, () => {
      this.#entryTimer = undefined;
      this.#host.wake();
    });
  }

  /** Takes this member's commands for the leader, as many as fit into a frame. */
  #takeRuns(leader: MemberId, nowMs: number): void {
    const { forwarder, outbox, settings } = this.#host;
    if (!forwarder.hasMore) return;
    let bytesLeft = FORWARD_RUN_BYTES_MAX;
    let commandsLeft = FORWARD_RUN_COMMANDS_MAX;
    while (bytesLeft > 0 && commandsLeft > 0) {
      const run = forwarder.peek(leader, bytesLeft, commandsLeft, nowMs);
      if (run === undefined) return;
      const arrival = this.#datesRuns ? forwarder.arrivalOf(run) : undefined;
      if (leader === settings.member) this.#proposer.queue.push(run, arrival, nowMs);
      else outbox.add(leader, { kind: 'forward', run, arrival });
      forwarder.markSent(run, nowMs);
      for (const command of run.commands) bytesLeft -= command.length + 8;
      commandsLeft -= run.commands.length;
    }
    if (forwarder.hasMore) this.#host.wake();
  }

  /**
   * Under load, the next entry collects commands until the previous large one commits. Every entry
   * costs each member a log record and frames, and the next one can share a frame with that commit.
   */
  #entryGrows(nowMs: number): boolean {
    const { engine } = this.#host;
    const { lastEntry } = this.#proposer;
    if (lastEntry.commands < LARGE_ENTRY_COMMANDS || engine.commit === engine.lastIndex)
      return false;
    const leftMs = lastEntry.madeMs + ENTRY_WAIT_MS_MAX - nowMs;
    if (leftMs <= 0) return false;
    probe('entry grows while another is on its way');
    this.#wakeIn(leftMs);
    return true;
  }

  #forward(nowMs: number): void {
    const { engine, outbox, arrivals, forwarder, renewals } = this.#host;
    if (!forwarder.hasMore && renewals.count === 0) return;
    const { leader } = engine;
    if (leader === NO_MEMBER || !this.#host.isLinked(leader)) return;
    const group = this.#takeRenewals(nowMs);
    if (group !== undefined) outbox.add(leader, { kind: 'renew', group });
    if (arrivals.isSettling(nowMs)) return;
    this.#takeRuns(leader, nowMs);
  }
}
