import { type LinkInfo, type MemberId, probe } from '@lockstep/model';
import type { Contradiction, RaftConfig } from '@lockstep/raft';
import type { Data } from '../host.ts';
import type { LeaderHealth } from '../leader/leader-health.ts';
import { priorityOf } from '../leader/leader-preference.ts';
import { type TermStartHost, termStartEntry } from '../leader/leadership.ts';
import type { IdleMembers } from '../requests/idle-members.ts';

interface EngineHost extends TermStartHost, Data {
  readonly leaderHealth: Pick<LeaderHealth, 'longWithoutLeader'>;
  readonly idleMembers: Pick<IdleMembers, 'isIdle'>;
  readonly positions: { contradicted(contradiction: Contradiction): void };
  readonly links: ReadonlyMap<MemberId, LinkInfo>;
}

export function engineConfigOf(host: EngineHost): RaftConfig {
  const { options, settings, log, trust } = host;
  const { tickMs, electionMs, heartbeatMs } = settings;
  /**
   * A member without a checkpoint may hold the only entries that a majority needs. With an empty
   * log it has no entries to offer, and no timestamp to continue cluster time from.
   */
  const isLastResort = (): boolean => {
    if (!host.leaderHealth.longWithoutLeader || log.lastIndex() < log.firstIndex()) return false;
    probe('campaign without a checkpoint');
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
    log,
    termStart: (last, transferred) => termStartEntry(last, transferred, host),
    mayCampaign: () => !trust.outOfSpace && (!host.checkpointLost || isLastResort()),
    priorityOf: (id) => priorityOf(host.machine, id),
    applyLagMax: 10_000,
    isIdle: settings.deferralMs ? (id) => host.idleMembers.isIdle(id) : undefined,
    takesNotices: () => true,
    contradicted: (contradiction) => host.positions.contradicted(contradiction),
    mayVote: () => trust.mayVote,
  };
}
