// If a majority starts on empty directories, it forms a second cluster with the same names. Each
// cluster records the directory with which a member first ran, so the two disagree on that. For
// example, n3's cluster has n1 with a directory from May, and n1's has it with one from today.
// Neither side stops: the operator may want either cluster's data.
import type { Alarm } from '@lockstep/admin/api';
import { createdMs } from './directory-id.ts';
import type { ClusterDescription, DescribedMember } from './introduction.ts';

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
    `If those are lost, run \`lockstep recover\` on ${keeper} ` +
    '(docs/operations/recovery.md).';
  const command = 'lockstep status';
  return { id: 'started-empty', level: 'error', member: keeper, reason, remedy, command };
}
