import { etcdExtension, startEtcdServer } from '@lockstep/adapter-etcd';
import { createLocalReplica, LocalCheckpoint } from '@lockstep/replica';
import { createStateMachine, encodeHello } from '@lockstep/state-machine';
import {
  nodeClock as clock,
  nodeRandom as random,
  nodeScheduler as scheduler,
} from '../../apps/lockstep/src/member/node-ports.ts';
import { freePort } from '../support/ports.ts';
import type { EtcdTarget } from './etcd-targets.ts';

/** Our etcd server over a member without a log, in this process. */
export async function startLocalServer(): Promise<EtcdTarget> {
  const address = `127.0.0.1:${await freePort()}`;
  const checkpoint = new LocalCheckpoint();
  const stateMachine = createStateMachine({
    extensions: [etcdExtension],
    image: checkpoint,
    bootstrap: {
      clusterId: 0x70c4_57e9_1234_5678n,
      members: [
        { id: 1, name: 'n1', etcdId: 0x1cee_d5a1_7b2c_0d3en, peerAddress: '127.0.0.1:2380' },
      ],
      options: {},
      electionTimeoutMs: 1000,
    },
  });
  const hello = encodeHello({
    member: 1,
    incarnation: 1,
    name: 'n1',
    version: '0.1.0',
    featureLevel: 1,
    dataDirectory: '00000000-0000-4000-8000-000000000001',
    addresses: { etcd: address },
  });
  const replica = createLocalReplica({ stateMachine, checkpoint, hello, clock, scheduler });
  const ports = { clock, random, scheduler };
  const handle = await new Promise<{ close(done: () => void): void }>((resolve, reject) => {
    startEtcdServer({ replica, ports, address }, (error, started) => {
      if (error !== undefined) reject(error);
      else resolve(started!);
    });
  });
  return {
    endpoints: address,
    async close() {
      await new Promise<void>((resolve) => handle.close(resolve));
      replica.close();
    },
  };
}
