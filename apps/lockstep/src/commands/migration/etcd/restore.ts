// `lockstep snapshot restore` for etcd's data directory. The member's name, its peers and its data
// directory default to etcd's, so that it can start with etcd's settings.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type EtcdMember, moveCommands } from '@lockstep/adapter-etcd';
import { LockstepError, printable, type Revision } from '@lockstep/model';
import type { BootstrapCheckpoint } from '@lockstep/replica';
import { encodeSetOption, QUOTA_OPTION } from '@lockstep/state-machine';
import type { Progress } from '../../../client/progress.ts';
import { deferTopTier } from '../../../member/compile-early.ts';
import type { InitialMember } from '../../../member/initial-cluster.ts';
import { movedToken } from '../../../member/moved.ts';
import { isSame } from '../../../member/overridden-data.ts';
import { etcdDatabaseIn, MOVED_SUBDIRECTORY } from '../../../settings/etcd-directory.ts';
import {
  formatAddress,
  parseAddress,
  parseCluster,
  preferredAddress,
} from '../../../settings/option-value.ts';
import type { Settings } from '../../../settings/settings.ts';
import type { ServeSettings } from '../../../settings/sources.ts';
import { restoreFrom } from '../../backup/restore.ts';
import type { RestoreSource } from '../../backup/restore-source.ts';
import { type EtcdDirectory, openEtcdDirectory, refuseIfBehind } from './directory.ts';
import { describeOwnList, listOf } from './member-list.ts';
import { describe, type EtcdFlags, jsonOf } from './status.ts';

/**
 * Patroni takes a member for stale if its Raft term is lower than one that it has seen. etcd's
 * members may have stopped in different terms, so all round theirs up to a multiple of this.
 */
const TERM_STEP = 10_000;

/** Resolves to the settings of the restored member. */
export async function restoreEtcdData(
  path: string,
  read: ServeSettings,
  flags: EtcdFlags & { readonly bumpRevision?: number | undefined },
): Promise<Settings> {
  deferTopTier();
  const data = openEtcdDirectory(path, flags.sourceLogDir);
  try {
    const compared = refuseIfBehind(data, flags.compare ?? []);
    const settings = settingsFor(data, read);
    const source = sourceOf(data, settings, [
      `New cluster: ${settings['initial-cluster']}`,
      ...(isFlag(read, 'initial-cluster') ? [describeOwnList(data)] : []),
      ...compared,
    ]);
    const { bumpRevision = 0, json = false } = flags;
    await restoreFrom(async () => source, settings, bumpRevision, json, read.configPath);
    return settings;
  } finally {
    data.close();
  }
}

const isFlag = ({ origins }: ServeSettings, name: string): boolean =>
  origins.get(name) === `--${name}`;

/** etcd reads its list of members and its token only once, so only this command's flags count. */
function settingsFor(data: EtcdDirectory, read: ServeSettings): Settings {
  const { settings, origins } = read;
  const given = origins.has('data-dir') ? settings['data-dir'] : data.path;
  const isEtcds = existsSync(etcdDatabaseIn(given));
  if (isEtcds && !isSame(given, data.path) && !origins.has('name')) {
    const why = "it is another etcd member's directory; pass that member's --name too";
    throw new LockstepError('INVALID_OPTION', '--data-dir', given, why);
  }
  const name = origins.has('name') ? settings.name : data.self.name;
  return {
    ...settings,
    name,
    'data-dir': isEtcds ? join(given, MOVED_SUBDIRECTORY) : given,
    'initial-cluster': isFlag(read, 'initial-cluster') ? settings['initial-cluster'] : listOf(data),
    'initial-cluster-token': isFlag(read, 'initial-cluster-token')
      ? settings['initial-cluster-token']
      : '',
  };
}

function sourceOf(data: EtcdDirectory, settings: Settings, notes: string[]): RestoreSource {
  const { versions, wal, members } = data;
  const given = Number(settings['quota-backend-bytes']) || QUOTA_OPTION.default;
  const from = versions.fittingFrom(given < 0 ? Number.POSITIVE_INFINITY : given);
  const sizeBytes = versions.sizeBytes(from);
  if (given > 0 && sizeBytes > given) {
    const why = `etcd's keys need ${sizeBytes} bytes; raise it for the restore and for the members`;
    throw new LockstepError('INVALID_OPTION', '--quota-backend-bytes', given, why);
  }
  // The members' quota flags may differ, so the state gets one only if the import needs it.
  const quota = sizeBytes > QUOTA_OPTION.default / 2 ? given : undefined;
  const term = (Math.floor(wal.term / TERM_STEP) + 1) * TERM_STEP;
  const count = parseCluster(settings['initial-cluster'])?.size ?? 1;
  const cut =
    `Warning: the history does not fit the quota, and is kept from revision ${from}. ` +
    'Watchers of older revisions must list again.';
  const fewer =
    `Warning: etcd had ${members.length} members. Unless a majority of them shows this ` +
    'fingerprint, acknowledged writes may be missing.';
  const summary = [
    ...describe(data),
    ...notes,
    ...(from > versions.compacted ? [cut] : []),
    ...(count < members.length ? [fewer] : []),
  ];
  return {
    fingerprint: `${data.fingerprint} ${from} ${quota} ${term}`,
    sizeBytes,
    fill: (checkpoint, progress) => fill(checkpoint, data, { from, quota, term }, progress),
    close: () => undefined,
    keepsLeases: () => true,
    summary: summary.map((line) => `  ${printable(line)}`),
    json: { etcd: { ...jsonOf(data), historyFrom: from } },
    move: {
      tokenOf: (digest) => movedToken(wal.clusterId, versions.revision, digest),
      etcdIdOf: (member, all) => formerSelf(member, all, members)?.id,
    },
  };
}

/** The etcd member whose place this one takes: by name, or by address if all names are new. */
function formerSelf(
  member: InitialMember,
  all: readonly InitialMember[],
  former: readonly EtcdMember[],
): EtcdMember | undefined {
  if (all.length === 1 && former.length === 1) return former[0];
  if (all.some(({ name }) => former.some((one) => one.name === name))) {
    return former.find(({ name }) => name === member.name);
  }
  const addressOf = ({ peerUrls }: EtcdMember) => parseAddress(preferredAddress(peerUrls));
  return former.find((one) => {
    const address = addressOf(one);
    return address !== undefined && formatAddress(address) === member.peerAddress;
  });
}

interface Plan {
  readonly from: Revision;
  readonly quota: number | undefined;
  readonly term: number;
}

async function fill(
  checkpoint: BootstrapCheckpoint,
  data: EtcdDirectory,
  { from, quota, term }: Plan,
  progress: Progress,
): Promise<void> {
  const first = quota === undefined ? [] : [encodeSetOption(QUOTA_OPTION.name, quota)];
  for (const command of moveCommands(data, from, checkpoint.machine, first)) {
    const outcome = checkpoint.command(command, term);
    const refusal =
      outcome?.kind === 'done' ? (outcome.result as { error?: string })?.error : outcome?.reason;
    if (outcome === undefined || refusal !== undefined) {
      throw new Error(`etcd's data in ${data.path} cannot be restored: ${refusal}`);
    }
    progress.add(command.length);
    await checkpoint.room();
  }
}
