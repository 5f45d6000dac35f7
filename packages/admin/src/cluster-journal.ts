import type { MemberId } from '@lockstep/model';
import type { QuorumLoss, Replica, ReplicaStatus } from '@lockstep/replica';
import type { Alarm, ClusterEvent, MemberView } from './api.ts';

/** An alarm is logged only after this long, so that a restart or an election logs none. */
const ALARM_AFTER_SECONDS = 3;
/** The members of a new cluster do not start at the same moment. */
const STARTUP_SECONDS = 15;
const STARTUP_ALARMS: readonly string[] = ['no-quorum', 'member-down', 'mixed-versions', 'stalled'];
/** A member that lags by more entries than this logs its progress periodically. */
const CATCH_UP_ENTRIES = 1000;
const CATCH_UP_SECONDS = 5;

type Emit = (kind: ClusterEvent['kind'], level: ClusterEvent['level'], text: string) => void;

/** Compares the cluster with what this member saw last, and describes each change. */
export class ClusterJournal {
  leaderChanges = 0;
  readonly #replica: Replica;
  readonly #emit: Emit;
  readonly #nameOf: (member: MemberId) => string;
  #leader: MemberId = 0;
  #lastLeader: MemberId = 0;
  #leaderTerm = 0;
  #isCampaigning = false;
  #quorum: 'never' | 'held' | 'lost' = 'never';
  #seconds = 0;
  #behindSeconds = 0;
  #alarms = new Map<string, { alarm: Alarm; seconds: number; isLogged: boolean }>();

  constructor(replica: Replica, nameOf: (member: MemberId) => string, emit: Emit) {
    this.#replica = replica;
    this.#nameOf = nameOf;
    this.#emit = emit;
  }

  /** Call it whenever the leader or the quorum may have changed. */
  followLeadership(status: ReplicaStatus, loss: QuorumLoss): void {
    this.#followElection(status);
    const { inContact } = this.#replica;
    if (inContact && this.#quorum === 'lost') {
      const seconds = (loss.lastMs / 1000).toFixed(1);
      this.#emit('quorum', 'info', `Quorum regained after ${seconds} s.`);
    }
    if (inContact) this.#quorum = 'held';
    else if (this.#quorum === 'held') {
      this.#quorum = 'lost';
      this.#emit('quorum', 'warn', `Quorum lost. ${this.#position(status)}`);
    }
  }

  #followElection({ leader, term, role, member }: ReplicaStatus): void {
    const isCampaigning = role === 'candidate' || role === 'pre-candidate';
    if (leader === 0 && this.#leader !== 0) {
      const text = `${this.#nameOf(this.#leader)} is no longer the leader.`;
      this.#emit('election', 'info', text);
    }
    if (isCampaigning && !this.#isCampaigning) {
      this.#emit('election', 'info', `${this.#nameOf(member)} is starting an election.`);
    }
    if (leader !== 0 && (leader !== this.#leader || term !== this.#leaderTerm)) {
      const last = this.#lastLeader;
      const after = last === 0 || last === leader ? '' : `, after ${this.#nameOf(last)}`;
      this.#emit(
        'leader',
        'info',
        `${this.#nameOf(leader)} is the leader in term ${term}${after}.`,
      );
      if (last !== 0) this.leaderChanges++;
      this.#lastLeader = leader;
      this.#leaderTerm = term;
    }
    this.#leader = leader;
    this.#isCampaigning = isCampaigning;
  }

  /** Operators use this log line to choose the member to recover from. */
  #position({ member, lastTerm, lastIndex }: ReplicaStatus): string {
    const term = lastTerm === undefined ? '' : `term ${lastTerm}, `;
    return `The log of ${this.#nameOf(member)} ends at ${term}index ${lastIndex}.`;
  }

  /** Call it once a second. */
  tick(status: ReplicaStatus, alarms: readonly Alarm[], self: MemberView | undefined): void {
    this.#seconds++;
    this.#followAlarms(status, alarms);
    this.#followCatchUp(status, self?.lag ?? 0);
  }

  #followAlarms(status: ReplicaStatus, alarms: readonly Alarm[]): void {
    const before = this.#alarms;
    this.#alarms = new Map();
    for (const alarm of alarms) {
      const key = `${alarm.id} ${alarm.member ?? ''}`;
      if (this.#alarms.has(key)) continue;
      const { seconds = 0, isLogged = false } = before.get(key) ?? {};
      before.delete(key);
      const isEarly = this.#seconds < STARTUP_SECONDS && STARTUP_ALARMS.includes(alarm.id);
      const isDue = seconds >= ALARM_AFTER_SECONDS && !isEarly;
      this.#alarms.set(key, { alarm, seconds: seconds + 1, isLogged: isLogged || isDue });
      if (isLogged || !isDue) continue;
      const position = alarm.id === 'no-quorum' ? ` ${this.#position(status)}` : '';
      const text = `Alarm ${alarm.id}: ${alarm.reason} ${alarm.remedy}${position}`;
      this.#emit('alarm', alarm.level === 'error' ? 'error' : 'warn', text);
    }
    for (const { alarm, isLogged } of before.values()) {
      const member = alarm.member === undefined ? '' : ` for ${alarm.member}`;
      if (isLogged) this.#emit('alarm', 'info', `Alarm ${alarm.id}${member} is cleared.`);
    }
  }

  #followCatchUp({ appliedIndex }: ReplicaStatus, lag: number): void {
    if (lag <= CATCH_UP_ENTRIES) {
      if (this.#behindSeconds > 1)
        this.#emit('snapshot', 'info', `Caught up at index ${appliedIndex}.`);
      this.#behindSeconds = 0;
    } else if (this.#behindSeconds++ % CATCH_UP_SECONDS === 1) {
      const text = `Catching up: applied index ${appliedIndex} of ${appliedIndex + lag}.`;
      this.#emit('snapshot', 'info', text);
    }
  }
}
