// Checks at the start of a member that was restored from an etcd member's data directory.
import { statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import type { Credentials } from '@lockstep/listener';
import { LockstepError, type Revision } from '@lockstep/model';
import { etcdDatabaseIn, MOVED_SUBDIRECTORY } from '../settings/etcd-directory.ts';
import { hasServed } from './data.ts';
import { hex64, type InitialCluster } from './initial-cluster.ts';
import { askPeers } from './introduction.ts';

const TOKEN = /^from-etcd-([0-9a-f]{16})-(\d+)-/;
const ASK_MS = 2000;
/** The other members start within seconds, or else the alarms report them. */
const ASKS_MAX = 150;

/** The cluster's token. It lets members whose data differs say which of them is behind. */
export const movedToken = (etcdCluster: bigint, revision: Revision, digest: string): string =>
  `from-etcd-${hex64(etcdCluster)}-${revision}-${digest.slice(0, 20)}`;

export const isMoved = ({ token }: InitialCluster): boolean => TOKEN.test(token);

/**
 * Refuses the first start if etcd has run since the restore, and so may have taken writes. A later
 * start only warns, because this member has taken writes too.
 */
export async function refuseOutdatedMove(
  directory: string,
  warn: (text: string) => void,
): Promise<void> {
  if (basename(resolve(directory)) !== MOVED_SUBDIRECTORY) return;
  const [etcd, own] = [
    etcdDatabaseIn(dirname(resolve(directory))),
    join(directory, 'identity.json'),
  ].map((path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs);
  if (etcd === undefined || own === undefined || etcd <= own) return;
  if (await hasServed(directory)) {
    return warn(
      `etcd has run since this member last started, and ${directory} lacks any write that etcd ` +
        "took. If etcd's data is the one in use, stop all members, move that directory away on " +
        'each, and restore again (docs/guides/from-etcd.md).',
    );
  }
  const why =
    'etcd has run since this restore; stop etcd, delete this directory, and restore again';
  throw new LockstepError('INVALID_OPTION', '--data-dir', directory, why);
}

/** Reports each peer that restored other data of the same etcd cluster, and so stays apart. */
export async function reportDifferentMoves(
  { token, members, self }: InitialCluster,
  credentials: Credentials | undefined,
  report: (text: string) => void,
): Promise<void> {
  const [, cluster, revision] = TOKEN.exec(token) ?? [];
  if (cluster === undefined) return;
  const ask = async ({ name, dialAddress }: InitialCluster['self']): Promise<void> => {
    for (let asked = 0; asked < ASKS_MAX; asked++) {
      await setTimeout(ASK_MS, undefined, { ref: false });
      const [peer] = await askPeers([dialAddress], credentials);
      if (peer === undefined) continue;
      const [, itsCluster, itsRevision] = TOKEN.exec(peer.token) ?? [];
      if (itsCluster !== cluster || peer.token === token) return;
      const lead = Number(revision) - Number(itsRevision);
      const difference =
        lead === 0
          ? 'They differ in leases, users, or the flags of the restore.'
          : `${lead > 0 ? name : self.name} is behind.`;
      return report(
        `${self.name} restored etcd's revision ${revision}, and ${name} revision ${itsRevision}. ` +
          `${difference} They form no cluster together. Restore the member that differs from ` +
          "the majority again, from a copy of another member's etcd directory " +
          '(docs/guides/from-etcd.md).',
      );
    }
  };
  await Promise.all(members.filter(({ id }) => id !== self.id).map(ask));
}
