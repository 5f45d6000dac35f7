import { EntryKind, encodeEntry, entryStamps, type MemberId, probe } from '@lockstep/model';
import type { Entry, Raft } from '@lockstep/raft';
import { encodeRaiseFeatureLevel, type StateMachine } from '@lockstep/state-machine';
import type { Contact } from '../membership/contact.ts';
import { dueMemberRenewals } from '../membership/member-lease.ts';
import type { RestoredStart } from '../options.ts';
import type { Proposer } from '../requests/proposer.ts';
import type { ClusterClock } from './cluster-clock.ts';
import { dueFeatureLevel, type LevelSupport } from './feature-level.ts';

export interface TermStartOptions {
  readonly clock: ClusterClock;
  readonly machine: () => StateMachine;
  readonly monotonicMs: () => number;
  readonly wallMs: () => number;
  readonly member: MemberId;
  /** Commands of the very first entry of a cluster. */
  readonly bootstrapCommands: readonly Uint8Array[];
  readonly restored?: RestoredStart | undefined;
  /** Commands that set the feature level of a new or restored cluster. */
  readonly initialLevel?: () => readonly Uint8Array[];
}

/**
 * Builds a term's first entry. Cluster time continues from the last entry of the current log, or
 * from the checkpoint if the log is empty, never from a remembered maximum. A cluster's very first
 * entry also seeds the cluster options, so the first leader's values apply.
 */
export function termStartEntry(
  last: Entry | undefined,
  transferred: boolean,
  options: TermStartOptions,
): Uint8Array {
  const time = last === undefined ? options.machine().time : entryStamps(last.data).time;
  options.clock.begin(time, options.monotonicMs());
  const kind = transferred ? EntryKind.Transferred : EntryKind.Elected;
  const commands = last === undefined ? firstCommands(options) : [];
  const own = { origin: options.member, incarnation: 0, first: 0, commands };
  const runs = commands.length === 0 ? [] : [own];
  return encodeEntry({ kind, time, wall: options.wallMs(), renewals: [], runs });
}

/** Every log of a cluster begins with an entry made here, so no client command precedes these. */
function firstCommands(options: TermStartOptions): readonly Uint8Array[] {
  const { bootstrapCommands, restored } = options;
  const machine = options.machine();
  const level = options.initialLevel?.() ?? [];
  const seeds = machine.appliedIndex === 0 ? bootstrapCommands : undefined;
  if (machine.appliedIndex !== restored?.index) return seeds ? [...seeds, ...level] : [];
  return [...(seeds ?? []), ...restored.commands(machine, options.wallMs()), ...level];
}

/** True if due expiry, compaction or the freeing of a cleared keyspace needs an empty entry. */
export function tickDue(raft: Raft, machine: StateMachine, clusterMs: number): boolean {
  if (raft.role !== 'leader' || raft.lastIndex !== machine.appliedIndex) return false;
  if (machine.expiryPending || machine.backgroundPending) return true;
  return machine.nextDeadline !== 0 && clusterMs >= machine.nextDeadline;
}

/** Proposes what a leader adds itself: member lease renewals and feature level raises. */
export class LeaderDuties {
  readonly #running: () => readonly LevelSupport[];
  #renewedUpTo = 0;

  constructor(running: () => readonly LevelSupport[]) {
    this.#running = running;
  }

  tick(
    raft: Raft,
    machine: StateMachine,
    proposer: Proposer,
    contact: Contact,
    incarnation: number,
    clusterMs: number,
    nowMs: number,
  ): void {
    // One at a time: wait until the last one has been applied.
    if (machine.appliedIndex >= this.#renewedUpTo) {
      const id = raft.status().id;
      const group = dueMemberRenewals(machine, contact, id, incarnation, clusterMs, nowMs);
      if (group !== undefined) {
        proposer.takeRenewals(group);
        this.#renewedUpTo = raft.lastIndex + 1;
      }
      const level = dueFeatureLevel(machine, this.#running());
      if (level !== undefined) {
        probe('feature level raised');
        proposer.takeOwn(encodeRaiseFeatureLevel(level));
        this.#renewedUpTo = raft.lastIndex + 1;
      }
    }
  }

  /** Called when leadership changes, since earlier proposals may be lost. */
  begin(): void {
    this.#renewedUpTo = 0;
  }
}
