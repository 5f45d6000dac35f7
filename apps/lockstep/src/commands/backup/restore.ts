import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { BoltReader, importCommands, isWrittenByEtcd } from '@lockstep/adapter-etcd';
import { LockstepError } from '@lockstep/model';
import { type BootstrapCheckpoint, type Restored, readBackup, restore } from '@lockstep/replica';
import { createStateMachine, encodeRestored, type RevisionFloor } from '@lockstep/state-machine';
import {
  DataDirectory,
  LevelCheckpointDirectory,
  NodeFileSystem,
  openWal,
} from '@lockstep/storage';
import { EXTENSIONS } from '../../adapters/registry.ts';
import { printJson, shellWord } from '../../client/output.ts';
import { Progress } from '../../client/progress.ts';
import {
  configurationOf,
  hex64,
  type InitialCluster,
  initialClusterOf,
  parseInitialCluster,
} from '../../member/initial-cluster.ts';
import { nodeClock, nodeScheduler } from '../../member/node-ports.ts';
import { describeFloor, OLD_HOLDERS, plannedFloor } from '../../member/revision-floor.ts';
import { newDirectoryId } from '../../member/started-empty.ts';
import type { Settings } from '../../settings/settings.ts';
import {
  isDirectory,
  openZooKeeperData,
  type ZooKeeperSettings,
} from '../migration/zookeeper/restore.ts';
import { openArchivePoint } from './archive-source.ts';
import { type ArchiveFlags, isArchive } from './open-archive.ts';
import { CHECKPOINT, LOG, refuseOccupied, restoreInto } from './restore-directory.ts';
import type { RestoreSource } from './restore-source.ts';
import { describeSkippedRuns, type SkippedRuns, skippedRuns } from './skipped-runs.ts';
import { checkExists, SnapshotFile } from './snapshot-file.ts';

interface SourceFlags extends ArchiveFlags {
  readonly allowIncomplete?: true | undefined;
}

/** What the printed start command needs to know of the member's settings. */
interface Serving {
  readonly configPath: string | undefined;
  readonly hasBackup: boolean;
}

/**
 * `lockstep snapshot restore`: creates the data directory of one initial member of a new cluster
 * from an archive, a Lockstep or etcd snapshot, or ZooKeeper's files. Every initial member must use
 * the same source and `--initial-cluster`.
 */
export async function restoreSnapshot(
  path: string,
  settings: Settings,
  skipHashCheck: boolean,
  bump = 0,
  json = false,
  zookeeper: ZooKeeperSettings = {},
  configPath?: string,
  flags: SourceFlags = {},
): Promise<void> {
  const open = () => openSource(path, skipHashCheck, zookeeper, flags);
  await restoreFrom(open, settings, bump, json, configPath);
}

export async function restoreFrom(
  open: () => Promise<RestoreSource>,
  settings: Settings,
  bump: number,
  json: boolean,
  configPath: string | undefined,
): Promise<void> {
  const directory = settings['data-dir'];
  refuseOccupied(directory);
  const serving = { configPath, hasBackup: settings['backup-to'].trim() !== '' };
  await restoreInto(directory, async () => {
    const given = initialClusterOf(settings);
    const file = await open();
    await restoreLocked(file, directory, given, bump, json, serving).finally(() => file.close());
  });
}

async function openSource(
  path: string,
  skipHashCheck: boolean,
  zookeeper: ZooKeeperSettings,
  flags: SourceFlags,
): Promise<RestoreSource> {
  if (isArchive(path)) return openArchivePoint(path, flags);
  checkExists(path);
  if ((flags.wanted ?? flags.cluster) !== undefined) {
    const why = 'it holds no continuous backup, which --at, --at-* and --cluster need';
    throw new LockstepError('INVALID_OPTION', 'archive', `'${path}'`, why);
  }
  if (isDirectory(path)) return openZooKeeperData(path, zookeeper, skipHashCheck);
  const file = await SnapshotFile.open(path, flags.keyFile);
  if (!file.isOwn && !skipHashCheck) checkHash(file, path);
  return {
    // A member that restores only the etcd part has other data, and must form another cluster.
    fingerprint: file.fingerprint + (!file.isOwn && file.stateIn() ? ' state' : ''),
    json: file.reportLacking(path, flags.allowIncomplete === true),
    sizeBytes: file.sizeBytes,
    fill: (checkpoint, progress) => fill(checkpoint, file, path, progress),
    close: () => file.close(),
    keepsLeases: () => !file.isOwn && isWrittenByEtcd(new BoltReader(file.read)),
  };
}

function checkHash(file: SnapshotFile, path: string): void {
  if (!file.hasHash) {
    throw new Error(`${path} has no hash; for a copy of etcd's db file, pass --skip-hash-check`);
  }
  if (!file.fitsHash) throw new Error(`${path} is damaged: its hash does not match`);
}

async function restoreLocked(
  file: RestoreSource,
  directory: string,
  given: InitialCluster,
  bump: number,
  json: boolean,
  serving: Serving,
): Promise<void> {
  const { name } = given.self;
  const { highest } = file;
  // A different snapshot, token or bump gives a different cluster id, so members cannot mix.
  const source = `${file.fingerprint}${bump === 0 ? '' : `+${bump}`} ${given.token}`;
  const origin = createHash('sha256').update(source).digest('hex');
  const token = file.move?.tokenOf(origin) ?? `restored-${origin.slice(0, 32)}`;
  const { clusterId, members } = parseInitialCluster(given.text, token, name);
  const fileSystem = new NodeFileSystem(directory);
  const ids: number[] = [];
  let skipped: SkippedRuns[] = [];
  const progress = new Progress('Restoring', { unit: 'bytes', total: file.sizeBytes });
  const { localUndone, ...made } = await restore({
    checkpoints: new LevelCheckpointDirectory(join(directory, 'images'), { waitsForSpace: false }),
    checkpoint: CHECKPOINT,
    createStateMachine: (sink) =>
      createStateMachine({
        extensions: EXTENSIONS,
        image: sink,
        bootstrap: { clusterId, members: [], options: {} },
      }),
    clock: nodeClock,
    cluster: hex64(clusterId),
    openLog: openWal(fileSystem, { scheduler: nodeScheduler, clock: nodeClock, directory: LOG }),
    fill: (checkpoint) => file.fill(checkpoint, progress).finally(() => progress.finish()),
    founders(state) {
      skipped = skippedRuns(state, nodeClock.wallMs());
      ids.push(...members.map((_, i) => state.lastMember + 1 + i));
      const numbered = members.map((member, i) => ({
        ...member,
        id: ids[i]!,
        etcdId: file.move?.etcdIdOf(member, members) ?? member.etcdId,
      }));
      const command = encodeRestored({
        clusterId,
        members: numbered,
        bump,
        floorFollows: true,
        keepsLeases: file.keepsLeases?.() ?? false,
        keepsHistory: file.move !== undefined,
      });
      const own = numbered.find((member) => member.name === name)!;
      return { member: own.id, ...configurationOf(numbered), command };
    },
  });
  const floor = plannedFloor(made, nodeClock.wallMs(), bump, highest);
  file.checkFloor?.(floor.revision);
  const identity = {
    uuid: newDirectoryId(),
    name,
    member: made.member,
    cluster: hex64(clusterId),
    formation: { members: given.text, token, ids },
    checkpoint: CHECKPOINT,
    restoredIndex: made.index,
    restoredFloor: floor.revision,
    localUndone,
    ...(highest && { restoredAbove: { revision: highest.revision, wall: highest.wall } }),
  };
  await new Promise<void>((resolve, reject) =>
    DataDirectory.create(fileSystem, identity, (error) =>
      error === undefined ? resolve() : reject(new Error(`${directory}: ${error.message}`)),
    ),
  );
  const { cluster } = identity;
  if (json) {
    const jobs = skipped.length > 0 && { skippedRuns: skipped };
    printJson({ name, dataDir: directory, cluster, ...made, ...jobs, ...file.json });
  } else {
    console.log(conclusion(given, directory, cluster, { ...made, floor, skipped }, file, serving));
  }
}

async function fill(
  checkpoint: BootstrapCheckpoint,
  file: SnapshotFile,
  path: string,
  progress: Progress,
): Promise<void> {
  const read = file.readWith(progress);
  const state = file.stateIn(read);
  if (state !== undefined) {
    const position = await checkpoint.copy(readBackup(state), path);
    if (position === undefined) throw new Error(`${path} holds nothing`);
    return;
  }
  for (const command of importCommands(new BoltReader(read), checkpoint.machine)) {
    const outcome = checkpoint.command(command);
    if (outcome?.kind !== 'done') throw new Error(`${path} contains data that cannot be imported`);
    await checkpoint.room();
  }
}

function conclusion(
  { self, members }: InitialCluster,
  directory: string,
  cluster: string,
  made: Restored & { readonly floor: RevisionFloor; readonly skipped: readonly SkippedRuns[] },
  source: RestoreSource,
  { configPath, hasBackup }: Serving,
): string {
  const others = members.filter((member) => member.name !== self.name).map(({ name }) => name);
  const from = source.noun ?? 'file';
  const repeat = `restore ${others.join(', ')} from the same ${from}, each with its own --name`;
  const start = `lockstep serve --name ${self.name} --data-dir ${shellWord(directory)}`;
  if (source.move !== undefined) {
    const own = `restore ${others.join(', ')}, each from its own directory. Then `;
    return [
      `Restored member ${self.name} into ${directory}, in the place of etcd's member.`,
      ...(source.summary ?? []),
      ...describeFloor(made.revisionBefore, made.floor),
      `Next: ${others.length === 0 ? '' : own}start this member with etcd's settings,`,
      'or run this, adding your --listen-* and TLS flags:',
      `  ${start} --listen-peer ${shellWord(self.dialAddress)}`,
    ].join('\n');
  }
  const files = [configPath && `--config ${shellWord(configPath)}`, source.serveFlags];
  const flags = files.filter((flag) => flag).join(' ');
  const backup = hasBackup || !source.backup ? '' : ` ${source.backup.flags}`;
  const warning = backup && source.backup?.warning;
  return [
    `Restored member ${self.name} into ${directory} (new cluster ${cluster}).`,
    ...(source.summary ?? []),
    ...describeFloor(made.revisionBefore, made.floor),
    ...OLD_HOLDERS,
    ...describeSkippedRuns(made.skipped),
    ...(warning ? [`Warning: ${warning}`] : []),
    ...(source.backup
      ? ['For a rehearsal, leave out the backup flags and settings: they write to the archive.']
      : []),
    `Next: ${others.length === 0 ? '' : `${repeat}. Then `}start this member's service,`,
    `or run this${flags === '' ? ', adding your other --listen-* and TLS flags' : ''}:`,
    `  ${start} ${flags || `--listen-peer ${shellWord(self.dialAddress)}`}${backup}`,
  ].join('\n');
}
