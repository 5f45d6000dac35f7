import { printable } from '@lockstep/model';
import { printJson } from '../../../client/output.ts';
import { hex64 } from '../../../member/initial-cluster.ts';
import { type EtcdDirectory, openEtcdDirectory, refuseIfBehind } from './directory.ts';
import { listOf } from './member-list.ts';

export interface EtcdFlags {
  readonly sourceLogDir?: string | undefined;
  /** The directories of other members. */
  readonly compare?: readonly string[] | undefined;
  readonly json?: boolean | undefined;
}

/** `lockstep snapshot status` for etcd's data directory. */
export function printEtcdData(path: string, { sourceLogDir, compare = [], json }: EtcdFlags): void {
  const data = openEtcdDirectory(path, sourceLogDir);
  data.close();
  const compared = refuseIfBehind(data, compare);
  if (json) printJson({ format: 'etcd-directory', ...jsonOf(data), compared });
  else console.log([...describe(data), ...compared].map((line) => printable(line)).join('\n'));
  // Last, because the fingerprint is also of use if the members cannot form a cluster.
  const list = listOf(data);
  if (!json) console.log(printable(`New cluster: ${list}`));
}

export function jsonOf(data: EtcdDirectory): object {
  const { versions, wal, members, self, leases, fingerprint } = data;
  return {
    fingerprint,
    cluster: hex64(wal.clusterId),
    name: self.name,
    members: members.map(({ id, ...member }) => ({ id: hex64(id), ...member })),
    revision: versions.revision,
    historyFrom: versions.compacted,
    keys: versions.keys,
    leases: leases.size,
    lastEntry: wal.last,
  };
}

export function describe(data: EtcdDirectory): string[] {
  const { versions, wal, members, self, leases, fingerprint } = data;
  const shortest = [...leases.values()].reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
  const ttl = leases.size === 0 ? '' : ` (shortest TTL ${shortest} s)`;
  const names = members.map(({ name }) => name || '(not started)').sort();
  const agreement =
    'All members must restore this fingerprint. If the others show another, this one is behind ' +
    'or they are: see docs/guides/from-etcd.md.';
  return [
    `etcd data of ${self.name} at revision ${versions.revision}, ` +
      `fingerprint ${fingerprint.slice(0, 12)}.`,
    `Keys: ${versions.keys}, with history from revision ${versions.compacted}. ` +
      `Leases: ${leases.size}${ttl}. Members: ${names.join(', ')}.`,
    `The database has everything in the log, which ends at entry ${wal.last.index} ` +
      `of term ${wal.last.term}.`,
    ...(members.length > 1 ? [agreement] : []),
  ];
}
