import { createLocalReplica, LocalCheckpoint, type LocalReplica } from '@lockstep/replica';
import { createStateMachine } from '@lockstep/state-machine';
import {
  startZookeeperServer,
  type ZookeeperServerHandle,
  type ZookeeperServerOptions,
  zookeeperExtension,
} from '../src/index.ts';
import { hello } from './hello.ts';
import { nodeClock, nodeRandom, nodeScheduler } from './node-ports.ts';
import { BOOTSTRAP } from './server-world.ts';

export interface OpenServer {
  readonly address: string;
  readonly replica: LocalReplica;
  close(): Promise<void>;
}

/** A server on a real socket over a local replica with the real clock. */
export function openServer(
  options: Partial<ZookeeperServerOptions> = {},
  heldLevel?: number,
): Promise<OpenServer> {
  const checkpoint = new LocalCheckpoint();
  const extensions = [zookeeperExtension];
  const stateMachine = createStateMachine({ extensions, image: checkpoint, bootstrap: BOOTSTRAP });
  const replica = createLocalReplica({
    stateMachine,
    clock: nodeClock,
    scheduler: nodeScheduler,
    checkpoint,
    hello: hello(heldLevel),
  });
  const given = { replica, clock: nodeClock, random: nodeRandom, address: '127.0.0.1:0' };
  return new Promise((resolve, reject) => {
    startZookeeperServer({ ...given, ...options }, (error, server) => {
      if (error !== undefined || server === undefined) reject(error);
      else resolve({ address: server.address, replica, close: () => closeServer(server, replica) });
    });
  });
}

function closeServer(server: ZookeeperServerHandle, replica: LocalReplica): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => {
      replica.close();
      resolve();
    });
  });
}
