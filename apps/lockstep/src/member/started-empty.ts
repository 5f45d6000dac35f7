// If a majority starts on empty directories, it forms a second cluster with the same names. Each
// cluster records the directory with which a member first ran, so the two disagree on that. For
// example, n3's cluster has n1 with a directory from May, and n1's has it with one from today.
// Neither side stops: the operator may want either cluster's data.
import { randomUUID } from 'node:crypto';
import type { Alarm } from '@lockstep/admin/api';
import type { ClusterDescription, DescribedMember } from './introduction.ts';

/** A UUID of version 7. It begins with the time, and so shows which directory is the later one. */
export function newDirectoryId(): string {
  const time = Date.now().toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
}

/** 0 for an id of another version, which has no time. */
const createdMs = (id: string): number =>
  id[14] === '7' ? Number.parseInt(id.slice(0, 8) + id.slice(9, 13), 16) : 0;

/** Two clusters with the same members, of which the later one began without data. */
export interface TwoClusters {
  readonly earlier: ClusterDescription;
  readonly later: ClusterDescription;
}

const started = ({ members }: ClusterDescription): DescribedMember[] =>
  members.filter(({ dataDirectory }) => dataDirectory !== '');

/** Undefined if both describe one cluster, or if a restore or recovery made the later one. */
export function twoClusters(
  own: ClusterDescription,
  theirs: ClusterDescription,
): TwoClusters | undefined {
  // A restored cluster has other ids. Within one cluster, a replacement can take a name.
  const field = own.cluster === theirs.cluster ? 'id' : 'name';
  for (const member of started(own)) {
    const other = started(theirs).find((one) => one[field] === member[field]);
    if (other === undefined || other.dataDirectory === member.dataDirectory) continue;
    const lead =
      createdMs(member.dataDirectory) - createdMs(other.dataDirectory) ||
      started(theirs).length - started(own).length;
    const [earlier, later] = lead > 0 ? [theirs, own] : [own, theirs];
    const beganEmpty = field === 'id' || later.floor !== undefined;
    return lead !== 0 && beganEmpty ? { earlier, later } : undefined;
  }
  return undefined;
}

/** `keeper` is a member that runs with the earlier cluster's data. */
export function startedEmptyAlarm({ later }: TwoClusters, keeper: string): Alarm {
  const emptied = started(later).map(({ name }) => name);
  const reason =
    `${emptied.join(', ')} started on empty data directories and formed a new cluster, which ` +
    `knows no earlier lock or key. The data directory of ${keeper} has the earlier cluster.`;
  const remedy =
    `Do not replace ${keeper}. Stop the empty members, mount their volumes, and start them. ` +
    `If those are lost, run \`lockstep recover --data-dir DIR\` on ${keeper} ` +
    '(docs/operations/recovery.md).';
  const command = 'lockstep status';
  return { id: 'started-empty', level: 'error', member: keeper, reason, remedy, command };
}
