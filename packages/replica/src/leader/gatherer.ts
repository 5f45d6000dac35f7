import {
  LATE_MS,
  type MemberId,
  NO_MEMBER,
  probe,
  REPORT_MS,
  type RenewalGroup,
  type Timer,
} from '@lockstep/model';
import { LATE_REQUEST_AGE_OPTION, LATE_REQUESTS_OPTION } from '@lockstep/state-machine';
import type { Data, Requests } from '../host.ts';
import { DOUBTS, encodeDoubts } from '../requests/departures.ts';
import type { EntryTimes, Proposer } from '../requests/proposer.ts';
import type { ClusterClock } from './cluster-clock.ts';
import { tickDue } from './leadership.ts';
import { Reachability, type ReachabilityHost } from './reachability.ts';

/** Keeps a forwarded run well below the frame limit. */
const FORWARD_RUN_BYTES_MAX = 2 * 1024 * 1024;
const FORWARD_RUN_COMMANDS_MAX = 10_000;

/** An entry with this many commands indicates many concurrent writers. */
const LARGE_ENTRY_COMMANDS = 16;
/** Limits the wait for a large entry's commit, since a majority may be far away. */
const ENTRY_WAIT_MS_MAX = 5;

interface GathererHost extends ReachabilityHost, Requests, Pick<Data, 'writer'> {
  readonly clusterClock: ClusterClock;
  readonly proposer: Proposer;
  readonly duties: { begin(): void };
}

/** Proposes an iteration's commands and renewals, or forwards them to the leader. */
export class Gatherer {
  readonly reachability: Reachability;
  readonly #host: GathererHost;
  readonly #proposer: Proposer;
  readonly #times = (): EntryTimes => this.#host.leaderTimes;
  #renewalTimer: Timer | undefined;
  #entryTimer: Timer | undefined;
  #deferralTimer: Timer | undefined;
  #wasLeader = false;
  #ledTerm = 0;

  constructor(host: GathererHost) {
    this.reachability = new Reachability(host);
    this.#host = host;
    this.#proposer = host.proposer;
  }

  /** Directs this member's commands and renewals to the current leader. */
  followLeader(nowMs: number): void {
    const { engine, forwarder, leads } = this.#host;
    const { leader, term } = engine;
    if (leads) this.#proposer.enterTerm(term);
    if (leads && term !== this.#ledTerm) {
      this.#ledTerm = term;
      this.reachability.elected(nowMs);
      this.#proposer.queue.lastIndex = engine.lastIndex;
    }
    if (leads !== this.#wasLeader) {
      this.#wasLeader = leads;
      if (!leads) this.#proposer.clear();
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
    const held = writer.backlogBytes > settings.checkpointBacklogBytesMax;
    if (held) probe('proposals held');
    const waits = this.#host.arrivals.isSettling(nowMs) || held || this.#entryGrows(nowMs);
    const { queue } = this.#proposer;
    this.#reportDepartures(settings.member, nowMs);
    if (!waits) {
      if (queue.length > 0) this.#host.forwarder.flush();
      this.#takeRuns(settings.member, nowMs);
    }
    this.reachability.listen(nowMs);
    const isUnsure = this.reachability.awaitsAnswer(nowMs);
    if (!isUnsure) this.#proposer.propose(engine, this.#times, waits, nowMs);
    if (isUnsure || (!waits && queue.length > 0)) this.#wakeIn(ENTRY_WAIT_MS_MAX);
  }

  #reportDepartures(leader: MemberId, nowMs: number): void {
    const { forwarder, outbox, settings, machine, arrivals } = this.#host;
    if (!forwarder.reports.isDue(nowMs)) return;
    const silentAgeMs = machine.option(LATE_REQUEST_AGE_OPTION);
    const circumstances = { nowMs, silentAgeMs, disruptedMs: arrivals.disruptedMs };
    const departures = forwarder.reports.take(forwarder.incarnation, circumstances);
    if (departures === undefined) return;
    if (leader === settings.member) this.#proposer.queue.departed(leader, departures);
    else outbox.add(leader, { kind: 'gossip', topic: DOUBTS, payload: encodeDoubts(departures) });
  }

  #wakeIn(ms: number): void {
    this.#entryTimer ??= this.#host.options.clock.setTimer(ms, () => {
      this.#entryTimer = undefined;
      this.#host.wake();
    });
  }

  /** Takes this member's commands for the leader, as many as fit into a frame. */
  #takeRuns(leader: MemberId, nowMs: number): void {
    const { forwarder, outbox, settings, arrivals, machine } = this.#host;
    if (!forwarder.hasMore) return;
    const isStrict = machine.option(LATE_REQUESTS_OPTION) === 'strict';
    // A healthy member withdraws nothing, or it would cut off a load whose client has exited.
    const lateBeforeMs = Math.min(arrivals.disruptedMs, nowMs - LATE_MS);
    let bytesLeft = FORWARD_RUN_BYTES_MAX;
    let commandsLeft = FORWARD_RUN_COMMANDS_MAX;
    while (bytesLeft > 0 && commandsLeft > 0) {
      const run = forwarder.peek(leader, bytesLeft, commandsLeft, lateBeforeMs, isStrict);
      if (run === undefined) return;
      const arrival = forwarder.arrivalOf(run);
      if (leader === settings.member) this.#proposer.queue.push(run, arrival, nowMs);
      else outbox.add(leader, { kind: 'forward', run, arrival });
      bytesLeft -= forwarder.markSent(run, nowMs) + 8 * run.commands.length;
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
    const { engine, outbox, arrivals, forwarder, contact, options } = this.#host;
    const { leader } = engine;
    if (leader === NO_MEMBER || !this.#host.isLinked(leader)) return;
    const group = this.#takeRenewals(nowMs);
    if (group !== undefined) outbox.add(leader, { kind: 'renew', group });
    if (arrivals.isSettling(nowMs)) return;
    this.#reportDepartures(leader, nowMs);
    this.#takeRuns(leader, nowMs);
    if (!forwarder.reports.hasLate) return;
    // The leader may be waiting to hear that no caller has gone. A new stamp says so.
    const stamp = contact.sample(leader, nowMs, false, options.clock, REPORT_MS / 2);
    if (stamp !== undefined) outbox.add(leader, stamp);
    this.#wakeIn(REPORT_MS);
  }
}
