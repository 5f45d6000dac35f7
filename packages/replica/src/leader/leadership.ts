import { EntryKind, encodeEntry, entryStamps, type MemberId, probe } from '@lockstep/model';
import type { Entry } from '@lockstep/raft';
import type { StateMachine } from '@lockstep/state-machine';
import type { Engine } from '../engine.ts';
import type { Host, Requests } from '../host.ts';
import type { Contact } from '../membership/contact.ts';
import { dueMemberRenewals } from '../membership/member-lease.ts';
import type { Proposer } from '../requests/proposer.ts';
import type { ClusterClock } from './cluster-clock.ts';
import { dueLevelCommand, initialLevelCommand, type LevelSupport } from './feature-level.ts';

export interface TermStartHost extends Host {
  readonly clusterClock: ClusterClock;
  readonly machine: StateMachine;
  readonly met: ReadonlyMap<MemberId, LevelSupport>;
  wallMs(nowMs: number): number;
}

/**
 * Builds a term's first entry. Cluster time continues from the last entry of the current log, or
 * from the checkpoint if the log is empty, never from a remembered maximum. A cluster's very first
 * entry also seeds the cluster options, so the first leader's values apply.
 */
export function termStartEntry(
  last: Entry | undefined,
  transferred: boolean,
  host: TermStartHost,
): Uint8Array {
  const time = last === undefined ? host.machine.time : entryStamps(last.data).time;
  host.clusterClock.begin(time, host.nowMs);
  const kind = transferred ? EntryKind.Transferred : EntryKind.Elected;
  const commands = last === undefined ? firstCommands(host) : [];
  const own = { origin: host.settings.member, incarnation: 0, first: 0, commands };
  const runs = commands.length === 0 ? [] : [own];
  return encodeEntry({ kind, time, wall: host.wallMs(host.nowMs), renewals: [], runs });
}

/** Every log of a cluster begins with an entry made here, so no client command precedes these. */
function firstCommands(host: TermStartHost): readonly Uint8Array[] {
  const { options, machine, met } = host;
  const { restored } = options;
  const level = initialLevelCommand([options, ...met.values()]);
  const seeds = machine.appliedIndex === 0 ? (options.formation ?? []) : undefined;
  if (machine.appliedIndex !== restored?.index) return seeds ? [...seeds, level] : [];
  return [...(seeds ?? []), ...restored.commands(machine, host.wallMs(host.nowMs)), level];
}

/** True if due expiry, compaction or the freeing of a cleared keyspace needs an empty entry. */
export function tickDue(engine: Engine, machine: StateMachine, clusterMs: number): boolean {
  if (engine.role !== 'leader' || engine.lastIndex !== machine.appliedIndex) return false;
  if (machine.expiryPending || machine.backgroundPending) return true;
  return machine.nextDeadline !== 0 && clusterMs >= machine.nextDeadline;
}

interface DutiesHost extends Host, Pick<Requests, 'forwarder'> {
  readonly engine: Engine;
  readonly machine: StateMachine;
  readonly proposer: Proposer;
  readonly contact: Contact;
  readonly clusterClock: ClusterClock;
  readonly links: ReadonlyMap<MemberId, LevelSupport>;
}

/** Proposes what a leader adds itself: member lease renewals and feature level raises. */
export class LeaderDuties {
  #renewedUpTo = 0;

  tick(host: DutiesHost, nowMs: number): void {
    const { engine, machine, proposer, contact, clusterClock, options, links } = host;
    const { incarnation } = host.forwarder;
    // One at a time: wait until the last one has been applied.
    if (machine.appliedIndex >= this.#renewedUpTo) {
      const id = host.settings.member;
      const group = dueMemberRenewals(machine, contact, id, incarnation, clusterClock.now, nowMs);
      if (group !== undefined) {
        proposer.takeRenewals(group);
        this.#renewedUpTo = engine.lastIndex + 1;
      }
      const raise = dueLevelCommand(machine, engine.term, [options, ...links.values()]);
      if (raise !== undefined) {
        probe('feature level raised');
        proposer.takeOwn(raise);
        this.#renewedUpTo = engine.lastIndex + 1;
      }
    }
  }

  /** Called when leadership changes, since earlier proposals may be lost. */
  begin(): void {
    this.#renewedUpTo = 0;
  }
}
