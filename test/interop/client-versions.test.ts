// @module-tag release

// @lockstep/client beside its last release, on this server, on the released one and on etcd.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { type Client, connect } from '../../packages/client/src/index.ts';
import { aborted, LONG, useMember } from '../../packages/client/test/harness.ts';
import { Cluster } from '../support/cluster.ts';
import { previousBuild } from '../support/previous-build.ts';
import { ETCD, ETCD_NEWEST, startReference } from './etcd-targets.ts';

const { main } = previousBuild();
const member = useMember();

async function contend(endpoints: string): Promise<Client> {
  const released = await import(join(main!, '../../../../packages/client/dist/index.js'));
  const options = { endpoints, timeout: 60_000 };
  const clients: Client[] = [
    await connect({ ...options, grace: 0 }),
    await released.connect(options),
  ];
  onTestFinished(async () => void (await Promise.all(clients.map((client) => client.close()))));
  let [inside, last] = [0, 0];
  const turns = Array.from({ length: 9 }, async (_, n) => {
    for (let round = 0; round < 3; round++) {
      await clients[Number(n % 3 === 0)]!.withLock('job', LONG, async (hold) => {
        expect([++inside, hold.token > last]).toEqual([1, true]);
        last = hold.token;
        await hold.commit([{ put: 'last', value: `${last}` }]);
        inside -= 1;
      });
    }
  });
  await Promise.all(turns);
  const client = clients[0]!;
  await client.withLock('job/7', LONG, () => client.withLock('job', { ...LONG, wait: 0 }, () => 0));
  return client;
}

it.runIf(main)('on this server', () => contend(member.address));

it.runIf(main).each([ETCD, ETCD_NEWEST].filter(Boolean))('on %s', async (program) => {
  const etcd = await startReference(program);
  onTestFinished(() => etcd.close());
  await contend(etcd.endpoints);
});

it.runIf(main)('on the released server, whose unlock ends only one hold', async () => {
  const cluster = await Cluster.start(1, [], { main });
  onTestFinished(() => cluster.stop());
  const { ports } = cluster.members[0]!;
  const client = await contend(`127.0.0.1:${ports.etcd}`);
  const [forced, other] = [await client.lock('forced', LONG), await client.lock('other', LONG)];
  const next = client.lock('forced', LONG);
  const unlock = ['unlock', 'forced', '--force', '--admin', `127.0.0.1:${ports.admin}`];
  await promisify(execFile)(process.execPath, [main!, ...unlock]);
  expect(await aborted(forced.signal)).toMatchObject({ reason: 'removed' });
  await Promise.all([other.commit([]), (await next).commit([])]);
});
