import { enforceAccess } from '@lockstep/listener';
import { createLocalReplica, LocalCheckpoint, type LocalReplica } from '@lockstep/replica';
import { createStateMachine } from '@lockstep/state-machine';
import { tenantsExtension, tenantsOf } from '@lockstep/tenants';
import {
  nodeClock as clock,
  nodeScheduler as scheduler,
} from '../../../apps/lockstep/src/member/node-ports.ts';
import { type Admin, type AdminOptions, Metrics, startAdmin } from '../src/index.ts';

const random = { u32: () => 7, fill: (bytes: Uint8Array) => void bytes.fill(7) };

export interface OpenAdmin {
  readonly replica: LocalReplica;
  readonly admin: Admin;
  close(): Promise<void>;
}

/** The admin listener on a real socket over a local replica of one member, n1. */
export async function openAdmin(more: Partial<AdminOptions> = {}): Promise<OpenAdmin> {
  const checkpoint = new LocalCheckpoint();
  const members = [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }];
  const bootstrap = { clusterId: 1n, members, options: {} };
  const stateMachine = createStateMachine({
    extensions: [tenantsExtension],
    image: checkpoint,
    bootstrap,
  });
  const replica = createLocalReplica({ stateMachine, checkpoint, clock, scheduler });
  const where = { version: '0', host: '127.0.0.1', port: 0, ports: { clock, random } };
  const options = { ...where, replica, metrics: new Metrics(replica), locks: () => [], ...more };
  const admin = await new Promise<Admin>((resolve, reject) =>
    startAdmin(options, (error, opened) =>
      opened === undefined ? reject(error) : resolve(opened),
    ),
  );
  const close = async (): Promise<void> => {
    await new Promise<void>((resolve) => admin.close(resolve));
    replica.close();
  };
  return { replica, admin, close };
}

/** Tells the access rules of `lockstep auth enable`, as a member does. Returns the end of that. */
export const followLogin = (replica: LocalReplica): (() => void) =>
  enforceAccess({
    cluster: () => ({
      namesAdministrators: false,
      requiresCertificates: false,
      logins: tenantsOf(replica.state).requiresLogin ? ['etcd'] : [],
      acls: [],
    }),
    isInformed: () => true,
    ports: new Map(),
    onRefusal() {},
  });
