// @module-tag release

// Builds with bugs in apply and in a row's reader, and the steps of docs/operations/recovery.md.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { appendSafely, command, redisCall, restoredText } from '../support/backup.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { Etcd } from '../support/etcd.ts';
import { faultyBuild } from '../support/faulty-build.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { addTenant } from '../support/tenants.ts';
import { until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const { main, remove } = faultyBuild([
  [
    /function commitChange\(\w+, (\w+)\) \{/,
    `$& if ($1.key.includes('poison') || ($1.key === 'undeletable' && !$1.record) ||
      $1.key === 'only-' + process.pid) throw new TypeError('bad ' + $1.record?.value.text);`,
  ],
  [/const \[added\d*, length\d*\] = \[reader.counter\(\)/, '$& + reader.skip(99)'],
]);
const scratch = temporaryDirectory(afterAll, 'lockstep-test-');
afterAll(() => {
  remove();
});

const lockstep = (...words: string[]) => command(words, { main });
const adminOf = ({ ports }: Member): string => `127.0.0.1:${ports.admin}`;
const dataOf = ({ args }: Member): string => args[args.indexOf('--data-dir') + 1]!;
const waitFor = (member: Member, condition: () => boolean | Promise<boolean>): Promise<void> =>
  until(condition, 120_000, () => member.output);

async function start(count: number, ...flags: string[]): Promise<Cluster> {
  const cluster = await Cluster.start(count, flags, { main });
  onTestFinished(() => cluster.stop());
  return cluster;
}

/** The words of the command that the member prints as it exits. */
async function adviceOf(member: Member): Promise<string[]> {
  await waitFor(member, () => member.exitCode === 70);
  const line = member.output.match(/stopped: .*/g)!.at(-1)!;
  return [.../lockstep (recover .*)/.exec(line)![1]!.split(' '), '--yes'];
}

async function startRecovered(member: Member): Promise<void> {
  const at = member.args.indexOf('--initial-cluster');
  if (at !== -1) (member.args as string[]).splice(at, 2);
  member.start();
  await waitFor(member, () => member.healthy());
}

it('brings back three members that one request has stopped', { timeout: 400_000 }, async () => {
  const archive = join(scratch, 'three');
  const patience = ['--request-timeout', '60s', '--election-timeout', '3s'];
  const cluster = await start(3, '--backup-to', archive, ...patience);
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];

  // A failure of one process is never skipped.
  const once = `only-${follower.pid}`;
  await redisCall(leader, 'SET', once, 'kept');
  const refused = await lockstep(...(await adviceOf(follower)));
  expect(refused).toEqual({ code: 1, output: expect.stringContaining('does not fail here') });
  follower.start();
  await waitFor(follower, () => !existsSync(join(dataOf(follower), 'apply-failure.json')));
  expect(new Set(await cluster.stateHashes()).size).toBe(1);

  const secret = await addTenant(adminOf(leader), 'shop');
  await redisCall(leader, 'SET', 'text', 'before');
  const tenant = await Redis.open(leader.ports.redis);
  await tenant.call('AUTH', secret);
  const acquire = (name: string) => ['LOCK', 'ACQUIRE', name, 'me', 'PX', 600_000];
  const token = (await tenant.call(...acquire('shop:lock'))) as number;
  tenant.pipeline([
    ['SET', 'shop:earlier', '1'],
    ['SET', 'shop:poison\n', 'card-number'],
    ['SET', 'shop:poison\n', 'card-number'],
    ['SET', 'shop:poison-2', 'card-number'],
  ]);
  // The third member may never learn that the entry is committed.
  const stopped = (): Member[] => cluster.members.filter(({ exitCode }) => exitCode === 70);
  await waitFor(leader, () => stopped().length >= 2);
  const member = stopped()[0]!;
  const advice = await adviceOf(member);
  const report = `entry ${advice.at(-2)} (redis/0 SET, tenant shop, key "shop:poison\\n")`;
  expect(member.output).toContain(`${member.name} could not apply ${report}.`);
  expect(member.output).not.toContain('card-number');
  await Promise.all(cluster.members.map((one) => one.stop()));
  const doctor = await lockstep('doctor', '--admin', adminOf(member), '--data-dir', dataOf(member));
  expect(doctor.output).toContain(report);
  expect(doctor.output).toContain(`$ lockstep ${advice.slice(0, -1).join(' ')}\n`);

  const identity = (): string => readFileSync(join(dataOf(member), 'identity.json'), 'utf8');
  const before = identity();
  const plain = await lockstep('recover', '--data-dir', dataOf(member), '--yes');
  expect(plain).toEqual({ code: 1, output: expect.stringContaining(`cannot apply ${report}`) });
  expect(identity()).toBe(before);
  expect(await lockstep(...advice)).toEqual({
    code: 0,
    output: expect.stringContaining(`Skipped in ${report}`),
  });
  const others = cluster.members.filter((one) => one !== member);
  for (const other of others) await cluster.forget(other);
  await startRecovered(member);
  for (const other of others) {
    const added = await cluster.newcomer(other);
    const flags = ['--peer', `127.0.0.1:${added.peerPort}`, '--voter', '--admin', adminOf(member)];
    expect(await lockstep('member', 'add', added.name, ...flags)).toMatchObject({ code: 0 });
    cluster.admit(Object.assign(added, { main }));
    added.start();
    const ready = () =>
      fetch(`http://${adminOf(added)}/readyz`).then(
        ({ ok }) => ok,
        () => false,
      );
    await waitFor(added, ready);
  }
  const last = cluster.members.at(-1)!;
  const values = await redisCall(last, 'MGET', once, 'shop:earlier', 'shop:poison\n');
  expect(values).toEqual(['kept', '1', null]);
  expect(await redisCall(last, ...acquire('shop:lock'))).toBe(token);
  expect(await redisCall(last, ...acquire('shop:next'))).toBeGreaterThan(token);
  expect(new Set(await cluster.stateHashes()).size).toBe(1);
  await appendSafely(await cluster.leader(), ' and after');
  const { cluster: id } = JSON.parse(identity().split('\n')[0]!);
  const folder = readdirSync(archive).find((name) => name.startsWith(id))!;
  expect(await restoredText(archive, ['--cluster', folder], { main })).toBe('before and after');
});

it('keeps a key whose expiry fails, and answers doctor between attempts', async () => {
  const [member] = (await start(1)).members as [Member];
  await redisCall(member, 'SET', 'undeletable', 'v', 'PX', 50).catch(() => {});
  await adviceOf(member);
  member.start();
  const advice = await adviceOf(member);
  member.start();
  await waitFor(member, () => member.output.includes('before the next attempt'));
  expect((await lockstep('doctor', '--admin', adminOf(member))).output).toContain(
    '(the expiry of a record in redis/0, no tenant, key "undeletable"). [apply-failed]',
  );
  await member.stop('SIGTERM');
  expect((await lockstep(...advice)).output).toContain('it no longer expires');
  await startRecovered(member);
  expect(await redisCall(member, 'PTTL', 'undeletable')).toBe(-1);
});

it.runIf(isLong)(
  'names and skips the steps of the other protocols',
  { timeout: 400_000 },
  async () => {
    const consul = `127.0.0.1:${await freePort()}`;
    const [member] = (await start(1, '--listen-consul', consul)).members as [Member];
    const steps: Record<string, (etcd: Etcd) => Promise<unknown>> = {
      'etcd.put, no tenant, key "poison"': (etcd) => etcd.put('poison', 'v'),
      'consul.txn, no tenant, key "poison"': () =>
        fetch(`http://${consul}/v1/kv/poison`, { method: 'PUT' }),
      'zookeeper.create, no tenant, key "/poison"': async () =>
        (await ZooKeeper.attach(member.ports.zookeeper, 40_000)).call(
          Op.create,
          body.create('/poison', 'v'),
        ),
      'key "undeletable"): it no longer expires': async (etcd) =>
        etcd.put('undeletable', 'v', 30_000, await etcd.grant(5)),
    };
    for (const [report, send] of Object.entries(steps)) {
      const etcd = new Etcd(member.ports.etcd);
      await send(etcd).catch(() => {});
      etcd.close();
      const recovered = await lockstep(...(await adviceOf(member)));
      expect(recovered).toEqual({ code: 0, output: expect.stringContaining(report) });
      await startRecovered(member);
    }
    expect(await redisCall(member, 'SET', 'alive', '1')).toBe('OK');
  },
);

it('fails a restore whose result no member could load, and names the row', async () => {
  const [archive, data] = [join(scratch, 'one'), join(scratch, 'restored')];
  const [member] = (await start(1, '--backup-to', archive)).members as [Member];
  await appendSafely(member, 'in the snapshot');
  await redisCall(member, 'XADD', 'events', '1-1', 'a', 'b');
  await appendSafely(member, 'in the log');
  const output = expect.stringMatching(/no member could load.*keyspace redis\/0, key "events"/);
  const restored = await lockstep('snapshot', 'restore', archive, '--data-dir', data);
  expect(restored).toEqual({ code: 1, output });
  expect(existsSync(join(data, 'identity.json'))).toBe(false);
  expect(await lockstep('backup', 'verify', archive)).toEqual({ code: 1, output });
});
