// The ZooKeeper rows of the lock matrix, as a tenant of a cluster that requires a login.
import { setMaxListeners } from 'node:events';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { listZookeeperLocks } from '../../../packages/adapter-zookeeper/src/index.ts';
import {
  type OpenServer,
  openServer,
} from '../../../packages/adapter-zookeeper/test/open-server.ts';
import { addTenant, setAuth } from '../../../packages/tenants/src/testing/index.ts';
import { isLong } from '../../support/rounds.ts';
import { SMALL_QUOTA, whileOverfull } from '../../support/tenants.ts';
import { until } from '../../support/until.ts';
import type { Stage } from '../bridge/matrix/contender.ts';
import { ROWS } from '../bridge/matrix/rows.ts';
import { titleOf } from '../bridge/matrix/table.ts';
import { testsWithFile } from '../consul/servers.ts';
import { runProgram } from './program.ts';
import { NEWEST_KAZOO } from './real-zookeeper.ts';

const ending = new AbortController();
let server: OpenServer;
let stage: Stage;
let secret: string;

beforeAll(async () => {
  setMaxListeners(0, ending.signal);
  server = await openServer();
  // The driver's multi-lock also takes its path in capitals, and tooz has a root of its own.
  const prefixes = ['/PAY/', '/tooz/'].map((prefix) => ({
    space: 'zookeeper',
    prefix,
    isReadOnly: false,
  }));
  ({ secret } = await addTenant(server.replica, 'pay', { prefixes, quotaBytes: SMALL_QUOTA }));
  await setAuth(server.replica, true);
  vi.stubEnv('ZOOKEEPER_DIGEST', `pay:${secret}`);
  const addresses = { ZooKeeper: server.address, etcd: '', Redis: '', Consul: '' };
  stage = { addresses, signal: ending.signal };
});

afterAll(async () => {
  ending.abort();
  vi.unstubAllEnvs();
  await server.close();
});

for (const [at, row] of ROWS.filter(({ protocol }) => protocol === 'ZooKeeper').entries()) {
  const { runner, recipe } = row;
  it.runIf((isLong || !runner.isLong) && testsWithFile(runner.file))(titleOf(row), async () => {
    const name = `lock${at}x`;
    const isHeld = (): boolean =>
      listZookeeperLocks(server.replica.state).some((lock) => lock.name.includes(name));
    const hold = await runner.open(stage, recipe)(`pay/${name}`);
    expect(isHeld()).toBe(true);
    const port = Number(server.address.split(':')[1]);
    const requireLogin = (is: boolean) => setAuth(server.replica, is);
    await whileOverfull('zookeeper', port, requireLogin, async () => {
      await hold.renew?.();
      await hold.release();
      await until(() => !isHeld(), 60_000);
    });
  });
}

const CHROOT_PROGRAM = `
import sys
from kazoo.client import KazooClient
client = KazooClient(sys.argv[1] + "/pay", timeout=40, auth_data=[("digest", sys.stdin.read())])
client.start(timeout=60)
with client.Lock("/jobs/nightly", "worker"):
    print(client.get_children("/jobs"))
client.stop()
`;

it.runIf(testsWithFile(NEWEST_KAZOO))("kazoo uses the tenant's node as its chroot", async () => {
  const run = await runProgram(
    NEWEST_KAZOO,
    ['-c', CHROOT_PROGRAM, server.address],
    `pay:${secret}`,
  );
  expect(run.output, run.errors).toBe("['nightly']\n");
});
