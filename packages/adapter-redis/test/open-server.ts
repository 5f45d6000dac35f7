import { createLocalReplica, LocalCheckpoint, type LocalReplica } from '@lockstep/replica';
import {
  type Bootstrap,
  createStateMachine,
  encodeHello,
  encodeRaiseFeatureLevel,
  FEATURE_LEVEL,
  type StateMachine,
} from '@lockstep/state-machine';
import {
  RedisProxy,
  type RedisServerHandle,
  type RedisServerOptions,
  redisExtension,
  startRedisServer,
} from '../src/index.ts';
import { ManualClock, nodeRandom, nodeScheduler } from './node-ports.ts';

export const BOOTSTRAP: Bootstrap = {
  clusterId: 1n,
  members: [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }],
  options: {},
  // The local replica has no leader that would renew its member's lease.
  electionTimeoutMs: 1_000_000_000,
};

interface TestOptions extends Partial<RedisServerOptions> {
  /** For both the replica and the server. */
  readonly sharedClock?: ManualClock;
  readonly isFair?: boolean;
  readonly forwards?: boolean;
  readonly journalOf?: (replica: LocalReplica) => RedisServerOptions['journal'];
}

export interface OpenServer {
  readonly port: number;
  readonly replica: LocalReplica;
  readonly clock: ManualClock;
  readonly checkpoint: LocalCheckpoint;
  readonly handle: RedisServerHandle;
  readonly forwarder: RedisProxy | undefined;
  close(): Promise<void>;
}

/** A server on a real socket over a local replica; its clock moves when the test says so. */
export function openServer(
  { sharedClock, isFair = true, forwards, journalOf, ...options }: TestOptions = {},
  loaded?: StateMachine,
  featureLevel = FEATURE_LEVEL,
  softwareLevel = featureLevel,
  changes: Partial<Bootstrap> = {},
): Promise<OpenServer> {
  const checkpoint = new LocalCheckpoint();
  const clock = sharedClock ?? new ManualClock();
  const extensions = [redisExtension];
  const stateMachine =
    loaded ??
    createStateMachine({ extensions, image: checkpoint, bootstrap: { ...BOOTSTRAP, ...changes } });
  const incarnation = loaded === undefined ? 1 : 2;
  const hello = encodeHello({
    member: 1,
    incarnation,
    name: 'n1',
    version: '0.1.0',
    featureLevel: softwareLevel,
    dataDirectory: 'test',
    addresses: {},
  });
  const ports = { clock, scheduler: nodeScheduler, isFair };
  const replica = createLocalReplica({ stateMachine, checkpoint, hello, incarnation, ...ports });
  replica.submit(encodeRaiseFeatureLevel(featureLevel));
  replica.step();
  const forwarder = forwards ? new RedisProxy(replica) : undefined;
  const given = { replica, clock, forwarder, random: nodeRandom, address: '127.0.0.1:0' };
  return new Promise((resolve, reject) => {
    startRedisServer({ ...given, journal: journalOf?.(replica), ...options }, (error, server) => {
      if (error !== undefined || server === undefined) {
        reject(error);
        return;
      }
      const port = Number(server.address.slice(server.address.lastIndexOf(':') + 1));
      resolve({
        port,
        handle: server,
        replica,
        clock,
        checkpoint,
        forwarder,
        close: () => closeServer(server, replica),
      });
    });
  });
}

function closeServer(server: RedisServerHandle, replica: LocalReplica): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => {
      replica.close();
      resolve();
    });
  });
}
