import { createHash, randomUUID } from 'node:crypto';
import { join } from 'node:path';
import type { FileError, Incarnation, MemberId } from '@lockstep/model';
import {
  createStateMachine,
  type Extension,
  encodeCheckHash,
  encodeHello,
  FEATURE_LEVEL,
  FEATURE_LEVEL_OLDEST,
} from '@lockstep/state-machine';
import {
  DataDirectory,
  type DataIdentity,
  LevelCheckpointDirectory,
  lockDirectory,
  makeDurableDirectory,
  NodeFileSystem,
  openWal,
  refuseIncomplete,
} from '@lockstep/storage';
import { type Mesh, openMesh } from '@lockstep/transport';
import type { CreateEngine } from '../engine.ts';
import {
  finalRefusalIn,
  isLedByAnother,
  levelRefusal,
  peerRefusal,
} from '../membership/peer-identity.ts';
import { type MemberReplica, openReplica } from '../replica.ts';
import { memberDirectoryOf } from './member-directory.ts';
import { nodeClock, nodeRandom, nodeScheduler } from './ports.ts';

export interface NodeMemberOptions {
  /** The cluster's name. Members refuse peers of another cluster. */
  readonly cluster: string;
  /** `host:port` of every member's peer port, in the same order at all members. */
  readonly peers: readonly string[];
  /** This member's position in `peers`, from 1. */
  readonly member: MemberId;
  /** Holds this member's log and checkpoints; created when missing. */
  readonly directory: string;
  readonly extensions: readonly Extension[];
  /** Default: `createRaft`. All members of a cluster must use the same engine. */
  readonly createEngine?: CreateEngine | undefined;
  /** The member has stopped itself, for example after a disk error or with a lost directory. */
  readonly onFatal: (error: Error) => void;
  /** Also receives the reason when this member refuses a peer, or a peer refuses it. */
  readonly log?: (text: string) => void;
}

export interface NodeMember {
  readonly replica: MemberReplica;
  /** Stops the member in order and unlocks its directory. */
  close(): Promise<void>;
}

const ELECTION_MS = 1000;

/**
 * Opens one member of a fixed cluster on this machine's disk and network, for programs that embed
 * the engine. Peer connections are plain TCP. For TLS or joining members, use `openReplica`.
 */
export async function openNodeMember(options: NodeMemberOptions): Promise<NodeMember> {
  const { member, peers, directory: path } = options;
  if (peers[member - 1] === undefined) {
    throw new RangeError(`member must be a position in peers, from 1 to ${peers.length}`);
  }
  makeDurableDirectory(join(path, 'images'));
  const release = await call<(done: () => void) => void>((done) => lockDirectory(path, done));
  const unlock = (): Promise<void> => new Promise((resolve) => release(() => resolve()));
  try {
    refuseIncomplete(path);
    let refuse!: (error: Error) => void;
    const refusal = new Promise<Error>((resolve) => {
      refuse = resolve;
    });
    const replica = await openLocked(options, refuse);
    let stopped: Promise<void> | undefined;
    const stop = (): Promise<void> => {
      stopped ??= new Promise<void>((done) => replica.close(done));
      return stopped;
    };
    void refusal.then(async (error) => {
      if (stopped !== undefined) return;
      await stop();
      options.onFatal(error);
    });
    return { replica, close: () => stop().then(unlock) };
  } catch (error) {
    await unlock();
    throw error;
  }
}

/** `refuse` is called if a peer will never accept this member. */
async function openLocked(
  options: NodeMemberOptions,
  refuse: (error: Error) => void,
): Promise<MemberReplica> {
  const { member, extensions, directory: path } = options;
  const cluster = createHash('sha256').update(options.cluster).digest('hex').slice(0, 16);
  const name = `n${member}`;
  const files = new NodeFileSystem(path);
  const directory = await openDirectory(files, path, { uuid: randomUUID(), name, member, cluster });
  const incarnation = await call<Incarnation>((done) => directory.nextIncarnation(done));
  const dataDirectory = directory.identity.uuid;
  let replica: MemberReplica | undefined;
  const mesh = await call<Mesh>((done) =>
    openMesh(
      {
        listen: options.peers[member - 1]!,
        cluster,
        member,
        incarnation,
        dataDirectory,
        levels: { oldest: FEATURE_LEVEL_OLDEST, newest: FEATURE_LEVEL },
        refused(line) {
          options.log?.(line);
          const error = finalRefusalIn(line, member);
          if (error !== undefined) refuse(error);
        },
        verify: (theirs, isPeer) =>
          replica &&
          (levelRefusal(replica.state.featureLevel, theirs) ??
            peerRefusal(replica.state, theirs, isPeer, isLedByAnother(replica, theirs.member))),
      },
      done,
    ),
  );
  const members = options.peers.map((peerAddress, i) => ({
    id: i + 1,
    name: `n${i + 1}`,
    etcdId: BigInt(i + 1),
    peerAddress,
  }));
  const voters = members.map(({ id }) => id);
  const bootstrap = {
    clusterId: BigInt(`0x${cluster}`),
    members,
    options: {},
    electionTimeoutMs: ELECTION_MS,
  };
  try {
    replica = await call<MemberReplica>((done) =>
      openReplica(
        {
          identity: { cluster, member },
          incarnation,
          bootstrap: {
            voters,
            votersOutgoing: [],
            learners: [],
            learnersNext: [],
            autoLeave: false,
          },
          peers: members
            .filter(({ id }) => id !== member)
            .map(({ id, peerAddress }) => ({ id, address: peerAddress })),
          clock: nodeClock,
          random: nodeRandom,
          scheduler: nodeScheduler,
          createEngine: options.createEngine,
          network: mesh,
          openLog: openWal(files, { scheduler: nodeScheduler, clock: nodeClock, owner: directory }),
          checkpoints: new LevelCheckpointDirectory(join(path, 'images')),
          directory: memberDirectoryOf(directory),
          createStateMachine: (checkpoint) =>
            createStateMachine({ extensions, image: checkpoint, bootstrap }),
          hello: (next) =>
            encodeHello({
              member,
              incarnation: next,
              name,
              version: '',
              featureLevel: FEATURE_LEVEL,
              dataDirectory,
              addresses: {},
            }),
          featureLevel: FEATURE_LEVEL,
          hashCheck: encodeCheckHash,
          electionMs: ELECTION_MS,
          onFatal: options.onFatal,
          log: options.log ?? (() => {}),
        },
        done,
      ),
    );
    return replica;
  } catch (error) {
    await new Promise<void>((resolve) => mesh.close(resolve));
    throw error;
  }
}

async function openDirectory(
  files: NodeFileSystem,
  path: string,
  identity: DataIdentity,
): Promise<DataDirectory> {
  const directory = await call<DataDirectory>((done) =>
    DataDirectory.open(files, (error, found) => {
      if (error?.code === 'ENOENT') DataDirectory.create(files, identity, done);
      else done(error, found);
    }),
  );
  const { member, cluster } = directory.identity;
  if (member === identity.member && cluster === identity.cluster) return directory;
  throw new Error(
    `${path} belongs to member ${member} of cluster ${cluster}; use another directory`,
  );
}

function call<T>(
  run: (done: (error: Error | FileError | undefined, value: T) => void) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    run((error, value) => {
      if (error === undefined) resolve(value);
      else reject(error instanceof Error ? error : new Error(`${error.code}: ${error.message}`));
    });
  });
}
