import { probe } from '@lockstep/model';
import type { LogAppender } from '../log/log-appender.ts';
import type { Loop } from '../loop/loop.ts';
import { PreferredSuccessor } from './leader-preference.ts';
import type { StallMeter } from './stall-meter.ts';

/** Election timeouts without a leader before a member that cannot serve may campaign. */
const LAST_RESORT_ELECTIONS = 4;

/** Transfers leadership away when this member is unhealthy or another is preferred. */
export class LeaderHealth {
  readonly #loop: Loop;
  readonly #stalls: StallMeter;
  readonly #appender: LogAppender;
  readonly #preferred: PreferredSuccessor;
  /** When a leader was last heard. */
  #ledMs: number;

  constructor(loop: Loop, stalls: StallMeter, appender: LogAppender) {
    this.#loop = loop;
    this.#stalls = stalls;
    this.#appender = appender;
    this.#preferred = new PreferredSuccessor(loop.settings.electionMs);
    this.#ledMs = loop.nowMs;
  }

  /** True once even a member that cannot serve may campaign. */
  get longWithoutLeader(): boolean {
    return this.#electionsWithoutLeader > LAST_RESORT_ELECTIONS;
  }

  /** True after twice that time without a leader. */
  get lastResortFailed(): boolean {
    return this.#electionsWithoutLeader > 2 * LAST_RESORT_ELECTIONS;
  }

  get #electionsWithoutLeader(): number {
    const { nowMs, settings } = this.#loop;
    return (nowMs - this.#ledMs) / settings.electionMs;
  }

  /** Records whether the disk is full. A leader with a full disk transfers leadership. */
  space(outOfSpace: boolean): void {
    this.#loop.trust.outOfSpace = outOfSpace;
    probe('log space');
    this.#transferIfUnhealthy();
    this.#loop.wake();
  }

  tick(): void {
    const { log, writer, trust, raft, contact, nowMs } = this.#loop;
    if (contact.isLeading(raft.leader, nowMs)) this.#ledMs = nowMs;
    const outOfSpace = log.outOfSpace || writer.store.outOfSpace === true;
    if (outOfSpace !== trust.outOfSpace) this.space(outOfSpace);
    else this.#transferIfUnhealthy();
    this.#transferToPreferred();
  }

  /** Transfers leadership to a preferred member that has kept up for long enough. */
  #transferToPreferred(): void {
    const { raft, machine, transfers, nowMs, settings, options } = this.#loop;
    const successor = this.#preferred.due(raft, machine, nowMs);
    if (successor === undefined) return;
    probe('hand-over to a preferred member');
    options.log?.(
      `transferring leadership: ${this.#loop.nameOf(successor)} is preferred`,
      'leader',
    );
    transfers.begin(successor, nowMs + settings.electionMs, () => {});
  }

  /** Tries at most once per election timeout, since there may be no successor. */
  #transferIfUnhealthy(): void {
    const { raft, transfers, nowMs, settings, options, configuration } = this.#loop;
    const leads = raft.role === 'leader';
    const reason = leads && configuration.voters.length > 1 ? this.#reason(nowMs) : undefined;
    if (reason === undefined || !transfers.volunteer(nowMs, settings.electionMs)) return;
    this.#stalls.forgive();
    probe('hand-over');
    options.log?.(`transferring leadership: ${reason}`, 'leader');
  }

  #reason(nowMs: number): string | undefined {
    if (this.#loop.checkpointLost) return 'its checkpoint is being replaced';
    if (this.#stalls.isUnhealthy(nowMs)) return 'its event loop stalls';
    const { tickMs, electionMs } = this.#loop.settings;
    if (this.#appender.stuckTicks * tickMs > electionMs) return 'the disk is not responding';
    return this.#loop.trust.outOfSpace ? 'no space is left on its disk' : undefined;
  }
}
