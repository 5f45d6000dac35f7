import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { LockstepError } from '@lockstep/model';
import { type ForcedCluster, forceNewCluster, isPeerAddress } from '@lockstep/replica';
import {
  createStateMachine,
  encodeForceNewCluster,
  type RevisionFloor,
} from '@lockstep/state-machine';
import {
  DataDirectory,
  type DataIdentity,
  LevelCheckpointDirectory,
  NodeFileSystem,
  openWal,
  refuseIncomplete,
} from '@lockstep/storage';
import { EXTENSIONS } from '../../adapters/registry.ts';
import { printJson } from '../../client/output.ts';
import { unwatched } from '../../client/stall-limit.ts';
import { describeStep } from '../../member/apply-failure.ts';
import {
  configurationOf,
  hex64,
  isEnsemble,
  parseInitialCluster,
  RECOVERED_TOKEN,
} from '../../member/initial-cluster.ts';
import { whileLocked } from '../../member/locked-directory.ts';
import { nodeClock, nodeScheduler } from '../../member/node-ports.ts';
import { formerIdentityFile } from '../../member/retired-clusters.ts';
import { describeFloor, OLD_HOLDERS, plannedFloor } from '../../member/revision-floor.ts';
import { describeSkipped, type Skips, skippingFailed } from '../../member/skip-failed.ts';
import { isWildcard } from '../../settings/option-value.ts';
import { noMemberIn } from '../no-member.ts';
import { replaceFile } from '../replace-file.ts';

export interface RecoverFlags {
  readonly dataDir: string;
  /** The peer address for members that join later. Defaults to the recorded one. */
  readonly advertisePeer?: string | undefined;
  readonly yes: boolean;
  readonly json?: boolean | undefined;
  /** Added to the revision. */
  readonly bumpRevision?: number | undefined;
  /** The entry on which apply has thrown on every member. */
  readonly skipFailed?: number | undefined;
}

type Recovery = ForcedCluster & {
  readonly cluster: string;
  readonly address: string;
  readonly floor: RevisionFloor;
};

/**
 * `lockstep recover`: after the permanent loss of a majority, turns a stopped member into a new
 * cluster with a new id. New files are written beside the old ones, and nothing is deleted. One
 * rename of the identity file switches over, so a crash leaves either the old or the new cluster.
 */
export async function recoverMember(flags: RecoverFlags): Promise<void> {
  const { dataDir, advertisePeer } = flags;
  // An invalid address in the identity file would make the next start fail.
  if (advertisePeer !== undefined && !isPeerAddress(advertisePeer)) {
    const what = 'accepts host:port that members can dial';
    throw new LockstepError('INVALID_OPTION', '--advertise-peer', `'${advertisePeer}'`, what);
  }
  if (!existsSync(join(dataDir, 'identity.json'))) {
    if (existsSync(join(dataDir, 'lock'))) refuseIncomplete(dataDir);
    throw noMemberIn(dataDir);
  }
  await whileLocked(dataDir, () => recoverLocked(flags));
}

async function recoverLocked(flags: RecoverFlags): Promise<void> {
  const { dataDir, yes, json, skipFailed } = flags;
  const say = json ? console.error : console.log;
  const fileSystem = new NodeFileSystem(dataDir);
  const directory = await new Promise<DataDirectory>((resolve, reject) =>
    DataDirectory.open(fileSystem, (error, found) =>
      error === undefined ? resolve(found) : reject(new Error(`${dataDir}: ${error.message}`)),
    ),
  );
  const { identity } = directory;
  const others = firstMembers(identity.formation, identity.name);
  say(introduction(identity.name, identity.cluster, dataDir, others, skipFailed));
  if (!yes && !(await agrees(json ? process.stderr : process.stdout))) {
    say('nothing was changed; pass --yes to go on');
    process.exitCode = 1;
    return;
  }
  const address = flags.advertisePeer ?? others.own;
  if (address === undefined || isWildcard(address)) {
    const what = 'name the address at which later members will reach this one';
    throw new LockstepError('INVALID_OPTION', '--advertise-peer', "''", what);
  }
  const token = `${RECOVERED_TOKEN}${randomUUID()}`;
  const initial = parseInitialCluster(`${identity.name}=${address}`, token, identity.name);
  const cluster = hex64(initial.clusterId);
  const [log, checkpoint] = [`wal-${cluster}`, nextCheckpoint(directory.checkpoint)];
  rmSync(join(dataDir, log), { recursive: true, force: true });
  const { members: first, token: firstToken, ids: firstIds } = identity.formation ?? UNKNOWN;
  const bootstrap = parseInitialCluster(first, firstToken, identity.name, firstIds);
  const keepsAddress = flags.advertisePeer === undefined && !isEnsemble(first);
  const ports = { scheduler: nodeScheduler, clock: nodeClock };
  const replay = (skips: Skips | undefined): Promise<ForcedCluster> =>
    forceNewCluster({
      committed: skipFailed,
      member: identity.member,
      formerCluster: identity.cluster,
      cluster,
      openFormerLog: openWal(fileSystem, {
        ...ports,
        directory: identity.log ?? 'wal',
        mustExist: directory.checkpoint !== undefined,
        checkedAgainst: directory,
      }),
      openLog: openWal(fileSystem, { ...ports, directory: log }),
      checkpoints: new LevelCheckpointDirectory(join(dataDir, 'images'), { waitsForSpace: false }),
      formerCheckpoint: directory.checkpoint,
      joined: firstIds !== undefined,
      checkpoint,
      createStateMachine: (sink) =>
        createStateMachine({
          extensions: EXTENSIONS,
          image: sink,
          skips,
          localUndone: identity.localUndone,
          bootstrap: {
            clusterId: BigInt(`0x${identity.cluster}`),
            members: bootstrap.members,
            options: {},
          },
        }),
      bootstrap: configurationOf(bootstrap.members),
      command: (committed) =>
        encodeForceNewCluster({
          committed,
          member: identity.member,
          clusterId: initial.clusterId,
          peerAddress: keepsAddress ? '' : (initial.self?.peerAddress ?? ''),
          bump: flags.bumpRevision ?? 0,
          floorFollows: true,
        }),
      clock: nodeClock,
    });
  const discard = (error: unknown): never => {
    for (const name of [log, join('images', checkpoint)])
      rmSync(join(dataDir, name), { recursive: true, force: true });
    throw error;
  };
  const [made, skipped] = await skippingFailed(dataDir, skipFailed, replay).catch(discard);
  // An archive's highest revision matters only until the first start after its restore.
  const restoredAbove =
    made.lastIndex === identity.restoredIndex ? identity.restoredAbove : undefined;
  let floor: RevisionFloor;
  try {
    floor = plannedFloor(made, nodeClock.wallMs(), flags.bumpRevision ?? 0, restoredAbove);
  } catch (error) {
    return discard(error);
  }
  const former = readFileSync(join(dataDir, 'identity.json'), 'utf8');
  replaceFile(join(dataDir, formerIdentityFile(identity.cluster)), former);
  const ids = [identity.member];
  const restoredIndex = made.lastIndex + 1;
  const to = {
    cluster,
    formation: { members: initial.text, token, ids },
    log,
    checkpoint,
    restoredIndex,
    restoredAbove,
    restoredFloor: floor.revision,
    localUndone: made.localUndone,
  };
  await new Promise<void>((resolve, reject) =>
    directory.forceNewCluster(to, (error) => (error === undefined ? resolve() : reject(error))),
  );
  const { revisionBefore, revision } = made;
  for (const line of describeSkipped(skipped)) say(line);
  const report = { name: identity.name, dataDir, cluster, address, revisionBefore, revision };
  if (json) printJson({ ...report, ...(skipFailed && { skipped: skipped.map(describeStep) }) });
  else
    console.log(conclusion(identity, { ...made, cluster, address, floor }, directory.checkpoint));
}

/** `image-7` follows `image-6`. */
function nextCheckpoint(name: string | undefined): string {
  const number = name === undefined ? 0 : Number(name.slice(name.lastIndexOf('-') + 1));
  return `image-${number + 1}`;
}

interface FirstMembers {
  readonly own: string | undefined;
  readonly names: readonly string[];
}

/** For a directory that does not record its cluster's initial members. */
const UNKNOWN: NonNullable<DataIdentity['formation']> = { members: '', token: '' };

function firstMembers(stored: DataIdentity['formation'], name: string): FirstMembers {
  const { members, self } = parseInitialCluster(stored?.members ?? '', stored?.token ?? '', name);
  const names = members.filter((member) => member !== self).map((member) => member.name);
  return { own: self?.dialAddress, names };
}

const AFTER_LOSS: readonly string[] = [
  'Do this only when a majority of the members is lost for ever, on the one survivor whose log',
  'reaches furthest. What the others had acknowledged and this member never received is lost.',
  '  - Every entry of its log takes effect, including those that were not known to be committed.',
];

const afterFailure = (index: number): string[] => [
  `Do this only when all members fail on entry ${index}, and all are stopped.`,
  'Do it on one member only: two recovered members are two clusters that grant the same locks.',
  '  - From that entry on, each request or expiry that fails is skipped.',
  '  - The rest of the log takes effect, including entries that were not known to be committed.',
];

function introduction(
  name: string,
  cluster: string,
  dataDir: string,
  { names }: FirstMembers,
  skipFailed: number | undefined,
): string {
  const company = names.length === 0 ? 'alone' : `with ${names.join(', ')}`;
  return [
    `${name} of cluster ${cluster} in ${dataDir}, bootstrapped ${company},`,
    'is to become a cluster of its own.',
    ...(skipFailed === undefined ? AFTER_LOSS : afterFailure(skipFailed)),
    '    A lock from such an entry can have the token of a lost grant, so restart the clients that',
    '    were waiting for a reply.',
    '  - The cluster gets a new id: members of the former one can no longer join it.',
    '  - Revisions and tokens jump to a floor derived from the clock.',
    '  - Leases keep what was left, but clients of etcd and Consul cannot renew them.',
    '  - Nothing is deleted: the former identity, log and checkpoint stay in the directory.',
  ].join('\n');
}

function conclusion(
  { name, member }: { readonly name: string; readonly member: number },
  made: Recovery,
  checkpoint: string | undefined,
): string {
  const gone = made.members.filter(({ id }) => id !== member).map((record) => record.name);
  return [
    `${name} is the only member of cluster ${made.cluster}, at ${made.address}.`,
    `  its log was applied up to entry ${made.lastIndex}, into ${checkpoint}`,
    ...describeFloor(made.revisionBefore, made.floor),
    `  no longer members: ${gone.join(', ') || 'none'}`,
    ...OLD_HOLDERS,
    'Start it as before; its --initial-cluster is ignored now. Then add the other members with',
    '`lockstep member add NAME --peer HOST:PORT`, and start each on an empty directory with',
    '--initial-cluster-state existing. Never start them on their old directories.',
  ].join('\n');
}

async function agrees(output: NodeJS.WriteStream): Promise<boolean> {
  if (!process.stdin.isTTY) return false;
  const terminal = createInterface({ input: process.stdin, output });
  const answer = await unwatched(terminal.question('Go on? Type yes: '));
  terminal.close();
  return answer.trim() === 'yes';
}
