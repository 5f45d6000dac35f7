// Alarms that every member derives from the replicated state and its view of the others.

import { formatBytes } from '@lockstep/model';
import type { ReplicaStatus } from '@lockstep/replica';
import { hasStarted, QUOTA_OPTION, type StateView } from '@lockstep/state-machine';
import type { Alarm, MemberView } from './api.ts';
import { heldLevelAlarms } from './feature-level.ts';

/** A member that has more entries than this to apply is far behind. */
const LAG_ENTRIES_MAX = 5000;
/** The share of the quota or the memory limit at which the warning starts. */
const NEARLY_FULL = 0.8;

export interface ClusterFacts {
  readonly state: StateView;
  readonly status: ReplicaStatus;
  readonly quorum: boolean;
  readonly members: readonly MemberView[];
  /** Why the last attempt to connect to a member failed. */
  connectionError(member: number): string | undefined;
}

export function clusterAlarms(facts: ClusterFacts): Alarm[] {
  return [
    ...quorumAlarms(facts),
    ...facts.members.flatMap((member) => memberAlarms(member, facts)),
    ...spaceAlarms(facts.state),
    ...versionAlarms(facts.members),
    ...heldLevelAlarms(facts.state),
  ];
}

/** While the members form two clusters, the remedies of these would destroy the earlier one. */
const MISLEADING = ['member-down', 'different-state'];

/** Puts `started-empty` first, and leaves out the alarms that only follow from it. */
export function withoutConsequences(alarms: Alarm[]): Alarm[] {
  const causes = alarms.filter(({ id }) => id === 'started-empty');
  if (causes.length === 0) return alarms;
  return [
    ...causes,
    ...alarms.filter((one) => !causes.includes(one) && !MISLEADING.includes(one.id)),
  ];
}

function quorumAlarms({ quorum, members, status }: ClusterFacts): Alarm[] {
  if (quorum) return [];
  const voters = members.filter(({ id }) => status.configuration.voters.includes(id));
  const missing = voters.filter(({ reachable }) => !reachable);
  const reached = voters.length - missing.length;
  const needed = Math.floor(voters.length / 2) + 1;
  const self = members.find(({ id }) => id === status.member)?.name ?? 'this member';
  const count = `No quorum: ${self} reaches ${reached} of ${voters.length} voters`;
  const alarm = { id: 'no-quorum', level: 'error', command: 'lockstep status' } as const;
  const start = `Start or reconnect ${missing.map(({ name }) => name).join(', ')}`;
  if (reached >= needed) {
    const reason = `${count}, but no leader.`;
    const check = "If the election does not end in seconds, check the members' disks and logs.";
    const why = "a damaged member's vote counts only if all voters take part";
    const remedy = missing.length === 0 ? check : `${start}: ${why}. ${check}`;
    return [{ ...alarm, reason, remedy }];
  }
  const reason = `${count} and needs ${needed}. Writes and linearizable reads fail.`;
  const remedy =
    `${start}. Only if their data is ` +
    'lost for good, stop a survivor and run `lockstep recover --data-dir DIR` there ' +
    '(docs/operations/recovery.md).';
  return [{ ...alarm, reason, remedy }];
}

function memberAlarms({ id, name, reachable, lag = 0 }: MemberView, facts: ClusterFacts): Alarm[] {
  const record = facts.state.members().find((one) => one.id === id);
  if (record === undefined) return [];
  const about = { level: 'warning', member: name } as const;
  if (reachable) {
    if (lag <= LAG_ENTRIES_MAX) return [];
    const reason = `${name} is ${lag} entries behind.`;
    const remedy = 'Wait if it has just started. Otherwise check its disk, CPU and network.';
    return [{ id: 'member-behind', ...about, reason, remedy, command: 'lockstep status' }];
  }
  const error = facts.connectionError(id);
  const refusal = levelRefusalIn(error);
  if (refusal !== undefined) {
    const reason = `${name} runs, but cannot connect: ${refusal.cause}.`;
    const { remedy } = refusal;
    return [{ id: 'member-down', ...about, reason, remedy, command: 'lockstep status' }];
  }
  if (!hasStarted(record) && !facts.status.configuration.voters.includes(id)) {
    const reason = `The member at ${record.peerAddress} was added but has never started.`;
    const remedy = 'Start it with --initial-cluster-state existing, or remove it.';
    const command = `lockstep member remove ${record.etcdId.toString(16)}`;
    return [{ id: 'member-not-started', ...about, reason, remedy, command }];
  }
  const reason = `${name} is unreachable at ${record.peerAddress}${error ? ` (${error})` : ''}.`;
  const ifDown = hasStarted(record)
    ? 'If its data is lost, replace it (docs/operations/membership.md).'
    : 'It has never joined this cluster. If the members have run before, the others have started ' +
      `on empty disks, and ${name} may have the only copy of the data ` +
      '(docs/operations/recovery.md).';
  const remedy = `Start ${name}, or check the network to its peer port. ${ifDown}`;
  return [{ id: 'member-down', ...about, reason, remedy, command: 'lockstep status' }];
}

/** Splits the text of `levelRefusal`. If the peer has refused, its next step may be cut short. */
function levelRefusalIn(error = ''): { cause: string; remedy: string } | undefined {
  const [, isOwn, cause, step = ''] =
    /^(refused: )?([^:]+ feature level \d[^:]+): (.+)/.exec(error) ?? [];
  if (cause === undefined) return undefined;
  const remedy = isOwn ? step[0]!.toUpperCase() + step.slice(1) : 'See docs/operations/upgrade.md';
  return { cause, remedy: `${remedy}.` };
}

function spaceAlarms(state: StateView): Alarm[] {
  const { liveBytes, memoryBytes = 0, memoryLimitBytes: limit = 0, outOfSpace } = state;
  const quota = state.option(QUOTA_OPTION) || QUOTA_OPTION.default;
  const memoryShare = limit > 0 ? memoryBytes / limit : 0;
  const quotaShare = quota > 0 ? liveBytes / quota : 0;
  const fullest = Math.max(memoryShare, quotaShare);
  const alarmAt = (share: number, id: string, use: string, fix: string, command: string) => {
    const isFull = outOfSpace && (share >= 1 || share === fullest);
    if (!isFull && share < NEARLY_FULL) return [];
    const effect = `Writes that add data ${isFull ? 'are' : 'will soon be'} refused.`;
    const alarm: Alarm = {
      id: isFull ? id : `${id}-near`,
      level: isFull ? 'error' : 'warning',
      reason: `The data uses ${use}. ${effect}`,
      remedy:
        `Delete keys, compact etcd history, or ${fix}. ` +
        'Deleted etcd keys use space until you compact (docs/operations/memory.md).',
      command,
    };
    return [alarm];
  };
  const smallest = state.members().filter((member) => member.memoryLimitBytes === limit);
  return [
    ...alarmAt(
      quotaShare,
      'quota',
      `${formatBytes(liveBytes)} of the quota of ${formatBytes(quota)}`,
      'raise the quota',
      `lockstep option ${QUOTA_OPTION.name} ${2 * Math.max(quota, liveBytes)}`,
    ),
    ...alarmAt(
      memoryShare,
      'memory',
      `${formatBytes(memoryBytes)} of the memory limit of ${formatBytes(limit)}`,
      `restart ${smallest.map(({ name }) => name).join(', ')} with more memory`,
      'lockstep status',
    ),
  ];
}

function versionAlarms(members: readonly MemberView[]): Alarm[] {
  const started = members.filter(({ version }) => version !== '');
  if (new Set(started.map(({ version }) => version)).size <= 1) return [];
  const versions = started.map(({ name, version }) => `${name} ${version}`).join(', ');
  return [
    {
      id: 'mixed-versions',
      level: 'warning',
      reason: `The members run different versions: ${versions}.`,
      remedy: 'Finish the upgrade, one member at a time (docs/operations/upgrade.md).',
      command: 'lockstep status',
    },
  ];
}

/** A member that missed a change of the admin token still accepts the old one. */
export function tokenAlarms(
  members: readonly MemberView[],
  fingerprintsOf: (member: number) => readonly string[] | undefined,
): Alarm[] {
  const groups = new Map<string, string[]>();
  for (const { id, name } of members) {
    const tokens = fingerprintsOf(id)?.toString();
    if (tokens !== undefined) groups.set(tokens, [...(groups.get(tokens) ?? []), name]);
  }
  if (groups.size <= 1) return [];
  const listed = [...groups.values()].map((names) => names.join(', ')).join('; ');
  return [
    {
      id: 'admin-tokens-differ',
      level: 'warning',
      reason: `These groups of members accept different admin tokens: ${listed}.`,
      remedy:
        'A withdrawn token may still work. Give every member the same token file ' +
        '(docs/operations/passwords.md).',
      command: 'lockstep doctor',
    },
  ];
}
