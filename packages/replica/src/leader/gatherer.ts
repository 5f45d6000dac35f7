import { NO_MEMBER, probe, type RenewalGroup, type Timer } from '@lockstep/model';
import type { Loop } from '../loop/loop.ts';
import type { Proposer } from '../requests/proposer.ts';
import { tickDue } from './leadership.ts';

/** Keeps a forwarded run well below the frame limit. */
const FORWARD_RUN_BYTES_MAX = 2 * 1024 * 1024;
const FORWARD_RUN_COMMANDS_MAX = 10_000;

/** An entry with this many commands indicates many concurrent writers. */
const LARGE_ENTRY_COMMANDS = 16;
/** Limits the wait for a large entry's commit, since a majority may be far away. */
const ENTRY_WAIT_MS_MAX = 5;

/** Proposes an iteration's commands and renewals, or forwards them to the leader. */
export class Gatherer {
  readonly #loop: Loop;
  readonly #proposer: Proposer;
  /** Called when this member gains or loses leadership. */
  readonly #roleChanged: () => void;
  #renewalTimer: Timer | undefined;
  #entryTimer: Timer | undefined;
  #holdTimer: Timer | undefined;
  #wasLeader = false;

  constructor(loop: Loop, proposer: Proposer, roleChanged: () => void) {
    this.#loop = loop;
    this.#proposer = proposer;
    this.#roleChanged = roleChanged;
  }

  /** Directs this member's commands and renewals to the current leader. */
  followLeader(nowMs: number): void {
    const { raft, forwarder, leads } = this.#loop;
    const { leader, term } = raft;
    if (leads) this.#proposer.enterTerm(term);
    if (leads !== this.#wasLeader) {
      this.#wasLeader = leads;
      if (!leads) this.#proposer.clear();
      this.#roleChanged();
      this.#loop.renewals.resend();
      if (leads) probe('became leader');
      else probe('lost leadership');
    }
    forwarder.retarget(leader, this.#loop.linkOf(leader), term, nowMs);
  }

  gather(nowMs: number): void {
    if (this.#loop.leads) this.#propose(nowMs);
    else this.#forward(nowMs);
    this.#limitHold();
    const delayMs = this.#loop.renewals.delayMs(nowMs);
    // With a delay of 0 the renewals wait for a leader, whose messages wake the loop.
    if (delayMs === undefined || delayMs === 0 || this.#renewalTimer !== undefined) return;
    this.#renewalTimer = this.#loop.options.clock.setTimer(delayMs, () => {
      this.#renewalTimer = undefined;
      this.#loop.wake();
    });
  }

  stop(): void {
    this.#renewalTimer?.cancel();
    this.#entryTimer?.cancel();
    this.#holdTimer?.cancel();
  }

  /** Sends unhurried commands alone if no other command arrives in time. */
  #limitHold(): void {
    const { forwarder, options, settings } = this.#loop;
    if (!forwarder.isHolding) {
      this.#holdTimer?.cancel();
      this.#holdTimer = undefined;
      return;
    }
    this.#holdTimer ??= options.clock.setTimer(2 * (settings.deferralMs ?? 0), () => {
      this.#holdTimer = undefined;
      probe('unhurried command goes alone');
      forwarder.hurry();
      this.#loop.wake();
    });
  }

  #takeRenewals(nowMs: number): RenewalGroup | undefined {
    const { renewals } = this.#loop;
    const group = renewals.take(nowMs);
    // Enough renewals are waiting but more just arrived: check again in the next iteration.
    if (group === undefined && renewals.delayMs(nowMs) === 0) this.#loop.wake();
    return group;
  }

  #propose(nowMs: number): void {
    const { raft, machine, settings, clusterClock, writer } = this.#loop;
    const group = this.#takeRenewals(nowMs);
    if (group !== undefined) this.#proposer.takeRenewals(group);
    if (tickDue(raft, machine, clusterClock.now)) this.#proposer.takeTick();
    const held = writer.backlogBytes > settings.imageBacklogBytesMax;
    if (held) probe('proposals held');
    const waits = held || this.#entryGrows(nowMs);
    this.#proposer.propose(raft, () => this.#loop.leaderTimes, waits, nowMs);
  }

  /**
   * Under load, the next entry collects commands until the previous large one commits. Every entry
   * costs each member a log record and frames, and the next one can share a frame with that commit.
   */
  #entryGrows(nowMs: number): boolean {
    const { raft, options } = this.#loop;
    const { lastEntry } = this.#proposer;
    if (lastEntry.commands < LARGE_ENTRY_COMMANDS || raft.commit === raft.lastIndex) return false;
    const leftMs = lastEntry.madeMs + ENTRY_WAIT_MS_MAX - nowMs;
    if (leftMs <= 0) return false;
    probe('entry grows while another is on its way');
    this.#entryTimer ??= options.clock.setTimer(leftMs, () => {
      this.#entryTimer = undefined;
      this.#loop.wake();
    });
    return true;
  }

  #forward(nowMs: number): void {
    const { raft, outbox, forwarder } = this.#loop;
    const { leader } = raft;
    if (leader === NO_MEMBER || !this.#loop.isLinked(leader)) return;
    const group = this.#takeRenewals(nowMs);
    if (group !== undefined) outbox.add(leader, { kind: 'renew', group });
    const run = forwarder.peek(leader, FORWARD_RUN_BYTES_MAX, FORWARD_RUN_COMMANDS_MAX);
    if (run === undefined) return;
    outbox.add(leader, { kind: 'forward', run });
    forwarder.handed(run, nowMs);
    if (forwarder.hasMore) this.#loop.wake();
  }
}
