import { type MemberId, probe } from '@lockstep/model';
import { SINCE } from '@lockstep/model/internal';
import type { Contradiction, Entry, RaftConfig } from '@lockstep/raft';
import type { StateMachine } from '@lockstep/state-machine';
import type { LeaderHealth } from '../leader/leader-health.ts';
import { priorityOf } from '../leader/leader-preference.ts';
import type { ReplicaOptions, Settings } from '../options.ts';
import type { Recovered } from '../recovery/recovery.ts';
import type { Attention } from '../requests/attention.ts';

export function raftConfigOf(
  options: ReplicaOptions,
  settings: Settings,
  recovered: Recovered,
  state: {
    readonly checkpointLost: boolean;
    readonly leaderHealth: Pick<LeaderHealth, 'longWithoutLeader'>;
    readonly machine: StateMachine;
    readonly attention: Pick<Attention, 'isIdle'>;
    readonly positions: { contradicted(contradiction: Contradiction): void };
    levelOf(member: MemberId): number;
  },
  termStart: (last: Entry | undefined, transferred: boolean) => Uint8Array,
): RaftConfig {
  const { tickMs, electionMs, heartbeatMs } = settings;
  /**
   * A member without a checkpoint may hold the only entries that a majority needs. With an empty
   * log it has no entries to offer, and no timestamp to continue cluster time from.
   */
  const isLastResort = (): boolean => {
    const { log } = recovered;
    if (!state.leaderHealth.longWithoutLeader || log.lastIndex() < log.firstIndex()) return false;
    probe('campaign without an image');
    return true;
  };
  return {
    id: settings.member,
    incarnation: options.incarnation,
    electionTicks: Math.max(2, Math.round(electionMs / tickMs)),
    heartbeatTicks: Math.max(1, Math.round(heartbeatMs / tickMs)),
    appendBytesMax: settings.appendBytesMax,
    appendEntriesMax: settings.appendEntriesMax,
    inflightAppendsMax: settings.inflightAppendsMax,
    inflightBytesMax: settings.inflightBytesMax,
    uncommittedBytesMax: settings.uncommittedBytesMax,
    committedBytesMax: settings.committedBytesMax,
    random: () => options.random.u32(),
    log: recovered.log,
    termStart,
    mayCampaign: () => !recovered.trust.outOfSpace && (!state.checkpointLost || isLastResort()),
    priorityOf: (id) => priorityOf(state.machine, id),
    applyLagMax: 10_000,
    isIdle: settings.deferralMs ? (id) => state.attention.isIdle(id) : undefined,
    takesNotices: (id) =>
      state.machine.featureLevel >= SINCE.durableNotices &&
      state.levelOf(id) >= SINCE.durableNotices,
    contradicted: (contradiction) => state.positions.contradicted(contradiction),
    mayVote: () => recovered.trust.mayVote,
  };
}
