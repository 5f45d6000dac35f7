// Turns what `doctor` observed into findings: the members' alarms, and what only a client sees.
import type { ClusterStatus, MemberStatus } from '@lockstep/admin';
import { withoutConsequences } from '@lockstep/admin';
import type { Alarm } from '@lockstep/admin/api';
import type { AdminFailure } from '../../../client/admin-failure.ts';
import { formatMs, shellWord } from '../../../client/output.ts';
import { alarmInText } from '../../../member/apply-failure.ts';
import { releaseOf } from '../../../version.ts';

/** The responses from one admin address. */
export interface Observation {
  readonly address: string;
  /** The name of the member there, if any member knows it. */
  readonly member?: string | undefined;
  readonly status?: ClusterStatus | undefined;
  /** Left out when `/api/cluster` could not be read. */
  readonly alarms?: readonly Alarm[];
  /** Lower bound of how far the member's clock is ahead of this machine's. Negative: behind. */
  readonly aheadMs?: number;
  readonly failure?: AdminFailure;
}

const CLOCK_SKEW_MS_MAX = 1000;
const STATUS = 'lockstep status';

/** Errors first. A problem that several members report is listed once. */
export function diagnose(
  observations: readonly Observation[],
  stopped: readonly Alarm[] = [],
): Alarm[] {
  const selves = observations.flatMap(({ status }) => status?.self ?? []);
  const alarms = observations.flatMap(({ alarms, status }) => alarms ?? alarmsOfStatus(status));
  const isKnownDown = ({ member, failure }: Observation): boolean =>
    (failure?.kind === 'unreachable' || failure?.kind === 'timeout') &&
    alarms.some((alarm) => alarm.id === 'member-down' && alarm.member === member);
  const isSwapped = (member: string | undefined): boolean =>
    alarms.some((alarm) => alarm.id === 'address-swapped' && alarm.member === member);
  const findings = [
    // First, because it is the cause of the other findings.
    ...stopped,
    ...alarms.filter(({ id }) => id === 'apply-failed'),
    ...clusterFindings(observations),
    ...alarms.filter(({ id, member }) => id !== 'member-down' || !isSwapped(member)),
    ...hashFindings(selves),
    ...versionFindings(selves),
    ...observations
      .filter((one) => !isKnownDown(one))
      .flatMap((one) => accessFindings(one, selves.length > 0)),
    ...observations.flatMap(clockFindings),
  ];
  const distinct = new Map<string, Alarm>();
  for (const finding of findings) {
    // Each member words a shared problem in its own way, and may suggest another number.
    const about =
      finding.member === undefined && alarms.includes(finding) ? STATUS : finding.command;
    const key = JSON.stringify([finding.id, finding.member, about]);
    if (!distinct.has(key)) distinct.set(key, finding);
  }
  const all = withoutConsequences([...distinct.values()]);
  return [
    ...all.filter(({ level }) => level === 'error'),
    ...all.filter(({ level }) => level !== 'error'),
  ];
}

/** Derives the most serious alarms from `/status`, if the member's own list cannot be read. */
function alarmsOfStatus(status: ClusterStatus | undefined): Alarm[] {
  if (status === undefined) return [];
  const { name, leader, outOfSpace, health } = status.self;
  const error = { level: 'error', command: STATUS } as const;
  const alarms: Alarm[] = [];
  if (!leader) {
    const reason = `No quorum: ${name} has no leader.`;
    alarms.push({
      id: 'no-quorum',
      ...error,
      reason,
      remedy: 'Start or reconnect the other members.',
    });
  }
  if (outOfSpace) {
    const reason = 'The quota or the memory limit is reached. Writes that add data are refused.';
    const remedy = 'Delete keys, compact etcd history, or raise the quota.';
    alarms.push({ id: 'quota', ...error, reason, remedy, command: 'lockstep option' });
  }
  if (leader && health !== 'ok') {
    const reason = `${name} reports: ${health}.`;
    alarms.push({
      id: 'unhealthy',
      ...error,
      member: name,
      reason,
      remedy: `Read the log of ${name}.`,
    });
  }
  return alarms;
}

function accessFindings({ address, member, failure }: Observation, othersAnswer: boolean): Alarm[] {
  if (failure === undefined) return [];
  const where = member === undefined ? address : `${member} at ${address}`;
  const hostPort = shellWord(address.replace('https://', ''));
  const finding = (
    id: string,
    level: Alarm['level'],
    what: string,
    remedy: string,
    command: string,
  ): Alarm[] => [
    {
      id,
      level,
      ...(member !== undefined && { member }),
      reason: `${what}: ${failure.message}.`,
      remedy,
      command,
    },
  ];
  const level = othersAnswer ? 'warning' : 'error';
  switch (failure.kind) {
    case 'tls': {
      const remedy =
        "Correct the address, --cacert, --cert and --key, or the member's certificate.";
      const command = `openssl s_client -connect ${hostPort} -showcerts </dev/null`;
      return finding('tls', 'error', `TLS fails with ${where}`, remedy, command);
    }
    case 'denied': {
      const remedy = /\btenant\b/.test(failure.message)
        ? 'A tenant cannot check: unset LOCKSTEP_SECRET, and pass an admin token or certificate.'
        : 'Pass an admin token or client certificate (docs/operations/security.md).';
      const command = 'lockstep doctor --admin-token-file FILE';
      return finding('access-denied', 'error', `${where} refuses access`, remedy, command);
    }
    case 'too-old': {
      const remedy = 'Only its status was checked. See docs/operations/upgrade.md.';
      return finding('old-member', 'warning', `${where} reports no alarms`, remedy, STATUS);
    }
    case 'wrong-port': {
      const remedy = "Pass the member's --listen-admin address with --admin.";
      const command = `curl -i ${shellWord(`${address}/status`)}`;
      return finding('wrong-port', level, `${where} is another service`, remedy, command);
    }
    case 'unavailable': {
      const failed = alarmInText(failure.message);
      if (failed !== undefined) return [failed];
      const remedy = 'If this lasts, read the log of the member.';
      return finding('unreachable', level, `${where} does not serve`, remedy, STATUS);
    }
    default: {
      const remedy =
        'Start the member, check the network, or name another address with --admin. ' +
        'If the member exits by itself, read its log, or pass its --data-dir.';
      const command = `curl -i ${shellWord(`${address}/livez`)}`;
      return finding('unreachable', level, `${where} does not answer`, remedy, command);
    }
  }
}

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): [string, T[]][] {
  const groups = new Map<string, T[]>();
  for (const item of items) groups.set(keyOf(item), [...(groups.get(keyOf(item)) ?? []), item]);
  return [...groups];
}

const listGroups = (groups: readonly [string, readonly MemberStatus[]][]): string =>
  groups
    .map(([key, members]) => `${key} (${members.map(({ name }) => name).join(', ')})`)
    .join(', ');

function clusterFindings(observations: readonly Observation[]): Alarm[] {
  const answered = observations.filter(({ status }) => status !== undefined);
  const clusters = groupBy(answered, ({ status }) => status!.self.clusterId);
  if (clusters.length <= 1) return [];
  const list = clusters.map(
    ([id, group]) => `${id} (${group.map(({ address }) => address).join(', ')})`,
  );
  return [
    {
      id: 'different-clusters',
      level: 'error',
      reason: `The addresses belong to different clusters: ${list.join(', ')}.`,
      remedy: 'Correct the addresses. Locks of different clusters do not exclude each other.',
      command: `lockstep member list --admin ${shellWord(clusters[1]![1][0]!.address)}`,
    },
  ];
}

/** A member that waits for a snapshot has no state to compare. */
const hasExactHash = ({ health }: MemberStatus): boolean => !health.includes('being replaced');

/** Hashes can be compared only at the same applied index. */
function hashFindings(selves: readonly MemberStatus[]): Alarm[] {
  const peers = groupBy(
    selves.filter(hasExactHash),
    ({ clusterId, appliedIndex }) => `${clusterId} ${appliedIndex}`,
  );
  return peers.flatMap(([, members]): Alarm[] => {
    const hashes = groupBy(members, ({ stateHash }) => stateHash);
    if (hashes.length <= 1) return [];
    const { appliedIndex } = members[0]!;
    const reason = `The state hashes differ at index ${appliedIndex}: ${listGroups(hashes)}.`;
    const remedy =
      'If this lasts, replace the member in the minority (docs/operations/membership.md).';
    return [{ id: 'different-state', level: 'error', reason, remedy, command: STATUS }];
  });
}

function versionFindings(selves: readonly MemberStatus[]): Alarm[] {
  const versions = groupBy(selves, releaseOf);
  if (versions.length <= 1) return [];
  const reason = `The members run different versions: ${listGroups(versions)}.`;
  const remedy = 'Finish the upgrade, one member at a time (docs/operations/upgrade.md).';
  return [{ id: 'mixed-versions', level: 'warning', reason, remedy, command: STATUS }];
}

function clockFindings({ status, aheadMs = 0 }: Observation): Alarm[] {
  if (status === undefined || Math.abs(aheadMs) <= CLOCK_SKEW_MS_MAX) return [];
  const { name } = status.self;
  const offset = `${formatMs(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
  const reason = `The clock of ${name} is ${offset} this machine's.`;
  const remedy =
    'Synchronize both clocks. Leases are safe, but certificates and restores use the time.';
  return [
    { id: 'clock-skew', level: 'warning', member: name, reason, remedy, command: 'timedatectl' },
  ];
}
