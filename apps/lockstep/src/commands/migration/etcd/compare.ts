// `--compare`: finds the directory that has every acknowledged write.
//
// An acknowledged write is in the logs of a majority of the voters. So among any majority, the
// newest log has it (Raft §5.4.1). Among fewer, all may be stale, and none can be advised.
import type { EtcdData } from '@lockstep/adapter-etcd';

export interface Compared extends Pick<EtcdData, 'self' | 'members' | 'fingerprint'> {
  readonly path: string;
  readonly wal: Pick<EtcdData['wal'], 'clusterId' | 'last'>;
  readonly versions: Pick<EtcdData['versions'], 'revision'>;
}

const lead = ({ wal: { last: a } }: Compared, { wal: { last: b } }: Compared): number =>
  a.term - b.term || a.index - b.index;

const where = ({ self, versions }: Compared): string =>
  `${self.name} (revision ${versions.revision})`;

/** Throws unless `own` is known to have the newest data. Returns a line for each of the others. */
export function vouchFor(own: Compared, others: readonly Compared[]): string[] {
  const foreign = others.find(({ wal }) => wal.clusterId !== own.wal.clusterId);
  if (foreign !== undefined) {
    throw new Error(`${foreign.path} belongs to another etcd cluster than ${own.path}`);
  }
  const all = [own, ...others];
  const newest = all.reduce((best, one) => (lead(one, best) > 0 ? one : best));
  refuseMinority(all, newest);
  const odd = all.find((one) => lead(one, newest) === 0 && one.fingerprint !== newest.fingerprint);
  if (odd !== undefined) {
    throw new Error(
      `${newest.path} and ${odd.path} have the same log but different data, so one is damaged. ` +
        'Restore a copy of a directory whose fingerprint a majority of the members shows.',
    );
  }
  if (own.fingerprint !== newest.fingerprint) {
    throw new Error(
      `etcd's data of ${where(own)} is behind that of ${where(newest)}. ` +
        `Restore a copy of ${newest.path} instead, with --name ${own.self.name}.`,
    );
  }
  return others.map((other) =>
    other.fingerprint === own.fingerprint
      ? `${other.self.name} has the same data.`
      : `Warning: ${where(other)} is behind. Restore it from a copy of ${own.path}.`,
  );
}

/** The voters are those of the newest directory, because any later write needed their majority. */
function refuseMinority(all: readonly Compared[], newest: Compared): void {
  const voters = newest.members.filter(({ isLearner }) => !isLearner);
  const absent = voters.filter(({ id }) => !all.some(({ self }) => self.id === id));
  const seen = voters.length - absent.length;
  const needed = Math.floor(voters.length / 2) + 1 - seen;
  if (needed <= 0) return;
  const names = absent.map(({ name, id }) => name || id.toString(16)).sort();
  throw new Error(
    `these directories belong to only ${seen} of etcd's ${voters.length} voting members, so all ` +
      `of them may lack acknowledged writes. Add --compare for at least ${needed} more of ` +
      `${names.join(', ')}. Or start etcd again on all members, write any key, ` +
      'and stop them together.',
  );
}
