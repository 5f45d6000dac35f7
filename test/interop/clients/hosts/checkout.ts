import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';
import { ROOT } from '../../../support/tarballs.ts';

/** LOCKSTEP_CLIENTS names another checkout's `clients` folder, to see which hosts an earlier release fails in. */
export const CLIENTS = process.env.LOCKSTEP_CLIENTS ?? join(ROOT, 'clients');

/** Starts a member, and returns its etcd address. */
export function useEndpoint(): () => string {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start(1);
  });
  afterAll(() => cluster?.stop());
  return () => `127.0.0.1:${cluster.members[0]!.ports.etcd}`;
}
