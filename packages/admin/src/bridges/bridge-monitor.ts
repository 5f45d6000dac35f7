import type { Clock, Incarnation, MemberId } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { Binding, Extension, MemberRecord } from '@lockstep/state-machine';
import type { Alarm } from '../api.ts';
import { crossingAlarm, mayCross, refusalAlarms } from './alarms.ts';
import {
  type ClusterAccess,
  crossingOf,
  isMemberAccess,
  type MemberAccess,
} from './authentication.ts';
import { eachBinding, type PlaceKinds, placeKinds } from './places.ts';

const BINDINGS_PER_TICK = 500;
const REFUSAL_ALARM_MS = 600_000;
/** Members report once a second. */
const REPORT_WAIT_MS = 3000;
const REPORT_POLL_MS = 50;

export interface BridgeMonitorOptions {
  readonly extensions: readonly Extension[];
  /** The authentication that this member's ports require now. */
  readonly access: () => MemberAccess;
}

/** The part of a member's report that bridges need. */
export interface AccessReport {
  readonly incarnation: Incarnation;
  readonly protocols: MemberAccess;
}

export interface AccessSurvey {
  /** Includes the last report of members that are down. */
  readonly known: ClusterAccess;
  /** Other members that have not reported since this one started. */
  readonly unheard: readonly string[];
}

/** Tracks the authentication that each member requires, and raises the alarms about bridges. */
export class BridgeMonitor {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #kinds: PlaceKinds;
  readonly #access: () => MemberAccess;
  readonly #reports = new Map<MemberId, AccessReport>();
  #round: Iterator<undefined, Alarm[]> | undefined;
  #crossings: Alarm[] = [];

  constructor(replica: Replica, clock: Clock, { extensions, access }: BridgeMonitorOptions) {
    this.#replica = replica;
    this.#clock = clock;
    this.#kinds = placeKinds(extensions);
    this.#access = access;
  }

  report(): AccessReport {
    return { incarnation: this.#replica.incarnation, protocols: this.#access() };
  }

  receive(from: MemberId, report: AccessReport | undefined): void {
    if (isMemberAccess(report?.protocols)) this.#reports.set(from, report);
    else this.#reports.delete(from);
  }

  /** Checks the next batch of bindings. The alarm is updated after each full pass. */
  tick(): void {
    this.#round ??= this.#findCrossings();
    const step = this.#round.next();
    if (step.done !== true) return;
    this.#crossings = step.value;
    this.#round = undefined;
  }

  alarms(): Alarm[] {
    return [...this.#crossings, ...refusalAlarms(this.#replica.state, REFUSAL_ALARM_MS, 1)];
  }

  /** The requirements of this member and of its connected peers. */
  serving(): ClusterAccess {
    return this.#accessOf(this.#others().filter((one) => this.#isConnected(one)));
  }

  /** Briefly waits for reports from members that have just started. */
  async survey(): Promise<AccessSurvey> {
    const isDue = (one: MemberRecord): boolean =>
      this.#isConnected(one) && (this.#reports.get(one.id)?.incarnation ?? -1) < one.incarnation;
    for (let ms = 0; ms < REPORT_WAIT_MS && this.#others().some(isDue); ms += REPORT_POLL_MS) {
      await new Promise<void>((resolve) => this.#clock.setTimer(REPORT_POLL_MS, resolve));
    }
    const others = this.#others();
    const isUnheard = (one: MemberRecord): boolean => isDue(one) || !this.#reports.has(one.id);
    return {
      known: this.#accessOf(others),
      unheard: others.filter(isUnheard).map(({ name, peerAddress }) => name || peerAddress),
    };
  }

  *#findCrossings(): Generator<undefined, Alarm[]> {
    const cluster = this.serving();
    let first: [Binding, string] | undefined;
    let [seen, crossings] = [0, 0];
    for (const binding of eachBinding(this.#replica)) {
      const { state } = this.#replica;
      const isAllowed = mayCross(state, binding.name);
      const crossing = isAllowed ? undefined : crossingOf(state, this.#kinds, cluster, binding);
      if (crossing !== undefined && crossings++ === 0) first = [binding, crossing];
      if (++seen % BINDINGS_PER_TICK === 0) yield;
    }
    if (first === undefined) return [];
    const alarm = crossingAlarm(first[0].name, first[1]);
    const more = crossings === 1 ? '' : ` In all, ${crossings} bridges cross authentication.`;
    return [{ ...alarm, reason: alarm.reason + more }];
  }

  #others(): MemberRecord[] {
    return this.#replica.state.members().filter(({ id }) => id !== this.#replica.member);
  }

  #isConnected(member: MemberRecord): boolean {
    return this.#replica.status().peers.some(({ id, connected }) => id === member.id && connected);
  }

  #accessOf(others: readonly MemberRecord[]): ClusterAccess {
    const cluster = new Map<string, MemberAccess>();
    for (const { id, name } of this.#replica.state.members()) {
      const report = others.some((one) => one.id === id) ? this.#reports.get(id) : undefined;
      if (id === this.#replica.member) cluster.set(name, this.#access());
      else if (report !== undefined) cluster.set(name, report.protocols);
    }
    return cluster;
  }
}
