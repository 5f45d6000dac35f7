import { probe } from '@lockstep/model';
import type { Consensus, Data, Host, Peers } from '../host.ts';
import type { LogAppender } from '../log/log-appender.ts';
import type { Contact } from '../membership/contact.ts';
import { PreferredSuccessor } from './leader-preference.ts';
import type { LeaderTransfers } from './leader-transfer.ts';
import type { StallMeter } from './stall-meter.ts';

/** Election timeouts without a leader before a member that cannot serve may campaign. */
const LAST_RESORT_ELECTIONS = 4;

interface HealthHost extends Host, Consensus, Data, Pick<Peers, 'nameOf'> {
  readonly contact: Contact;
  readonly stalls: StallMeter;
  readonly appender: LogAppender;
  readonly transfers: LeaderTransfers;
}

/** Transfers leadership away when this member is unhealthy or another is preferred. */
export class LeaderHealth {
  readonly #host: HealthHost;
  readonly #preferred: PreferredSuccessor;
  /** When a leader was last heard. */
  #ledMs: number;

  constructor(host: HealthHost) {
    this.#host = host;
    this.#preferred = new PreferredSuccessor(host.settings.electionMs);
    this.#ledMs = host.nowMs;
  }

  /** True once even a member that cannot serve may campaign. */
  get longWithoutLeader(): boolean {
    return this.#electionsWithoutLeader > LAST_RESORT_ELECTIONS;
  }

  /** True after twice that time without a leader. */
  get lastResortFailed(): boolean {
    return this.#electionsWithoutLeader > 2 * LAST_RESORT_ELECTIONS;
  }

  get isDiskStuck(): boolean {
    const { tickMs, electionMs } = this.#host.settings;
    return this.#host.appender.stuckTicks * tickMs > electionMs;
  }

  get #electionsWithoutLeader(): number {
    const { nowMs, settings } = this.#host;
    return (nowMs - this.#ledMs) / settings.electionMs;
  }

  /** Records whether the disk is full. A leader with a full disk transfers leadership. */
  space(outOfSpace: boolean): void {
    this.#host.trust.outOfSpace = outOfSpace;
    probe('log space');
    this.#transferIfUnhealthy();
    this.#host.wake();
  }

  tick(): void {
    const { log, writer, trust, engine, contact, nowMs } = this.#host;
    if (contact.isLeading(engine.leader, nowMs)) this.#ledMs = nowMs;
    const outOfSpace = log.outOfSpace || writer.store.outOfSpace === true;
    if (outOfSpace !== trust.outOfSpace) this.space(outOfSpace);
    else this.#transferIfUnhealthy();
    this.#transferToPreferred();
  }

  /** Transfers leadership to a preferred member that has kept up for long enough. */
  #transferToPreferred(): void {
    const { engine, machine, transfers, nowMs, settings, options } = this.#host;
    const successor = this.#preferred.due(engine, machine, nowMs);
    if (successor === undefined) return;
    probe('hand-over to a preferred member');
    options.log?.(
      `transferring leadership: ${this.#host.nameOf(successor)} is preferred`,
      'leader',
    );
    transfers.begin(successor, nowMs + settings.electionMs, () => {});
  }

  /** Tries at most once per election timeout, since there may be no successor. */
  #transferIfUnhealthy(): void {
    const { engine, transfers, nowMs, settings, options, configuration } = this.#host;
    const leads = engine.role === 'leader';
    const reason = leads && configuration.voters.length > 1 ? this.#reason(nowMs) : undefined;
    if (reason === undefined || !transfers.volunteer(nowMs, settings.electionMs)) return;
    this.#host.stalls.forgive();
    probe('hand-over');
    options.log?.(`transferring leadership: ${reason}`, 'leader');
  }

  #reason(nowMs: number): string | undefined {
    if (this.#host.checkpointLost) return 'its checkpoint is being replaced';
    if (this.#host.stalls.isUnhealthy(nowMs)) return 'its event loop stalls';
    if (this.isDiskStuck) return 'the disk is not responding';
    return this.#host.trust.outOfSpace ? 'no space is left on its disk' : undefined;
  }
}
