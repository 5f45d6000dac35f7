// The record of changes lasts as long as the settings do.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { lockstep, lockstepJson } from '../../../apps/lockstep/test/run-command.ts';
import { operatorAt } from '../../support/bridge-operator.ts';
import { Cluster, type Member } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { restoring } from '../../support/restore.ts';
import { rounds } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';
import { body, Op } from '../../support/zookeeper.ts';
import { connect } from '../stored-releases/contents.ts';

const PREFIXES = { etcd: 'config/', zookeeper: '/config/', redis: 'config/', consul: 'config/' };
const PATIENCE_MS = 120_000;

/** Adds a member with an empty disk, and then removes the old one. */
async function replace(cluster: Cluster, old: Member): Promise<void> {
  const newcomer = await cluster.newcomer();
  const change = (at: Member, fields: object) =>
    until(async () => (await operatorAt(at).ask('/members', fields)).status === 200, PATIENCE_MS);
  const { name, peerPort } = newcomer;
  await change(old, { action: 'add', name, peerAddress: `127.0.0.1:${peerPort}`, learner: true });
  const { members } = await operatorAt(old).ask('/members');
  const idOf = ({ name }: Member): number => members.find((one) => one.name === name).id;
  cluster.admit(newcomer);
  newcomer.start();
  await change(old, { action: 'promote', member: idOf(newcomer) });
  await cluster.allHealthy();
  // The answer can be lost with the old leader.
  await until(async () => {
    const { ask } = operatorAt(newcomer);
    await ask('/members', { action: 'remove', member: idOf(old) });
    return (await ask('/members')).members?.every((one) => one.name !== old.name) === true;
  }, PATIENCE_MS);
  await cluster.forget(old);
  await cluster.allHealthy();
}

it('names each author and rolls back, after all members were replaced and then restored', async () => {
  const archive = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
  onTestFinished(() => rmSync(archive, { recursive: true, force: true }));
  const consulPort = await freePort();
  const cluster = await Cluster.start(rounds(1, 3), ['--backup-to', archive], {
    env: (name) => (name === 'n1' ? { LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consulPort}` } : {}),
  });
  onTestFinished(() => cluster.stop());
  const at = (member: Member, protocol: string) => [
    '--admin',
    operatorAt(member).admin,
    '--protocol',
    protocol,
  ];
  const first = cluster.members[0]!;
  await until(async () => ((await first.status())?.self.featureLevel ?? 0) >= 8, PATIENCE_MS);
  for (const [protocol, prefix] of Object.entries(PREFIXES)) {
    await lockstep('track', prefix, ...at(first, protocol));
    await lockstep('put', `${prefix}max`, 'good', '--reason', 'INC-7', ...at(first, protocol));
  }
  const { etcd, zookeeper, consul, call, close } = await connect(first, consulPort);
  await etcd.put('config/max', 'bad');
  await zookeeper.call(Op.setData, body.setData('/config/max', 'bad'));
  await call('CLIENT SETNAME deploy');
  await call('SET config/max bad');
  await consul('PUT', 'kv/config/max', 'bad');
  await close();

  for (const old of [...cluster.members]) await replace(cluster, old);
  const last = cluster.members[0]!;
  const { revision } = await lockstepJson('put', 'marker', '1', ...at(last, 'etcd'));
  await until(
    async () => (await operatorAt(last).ask('/api/backup')).backup?.newest?.revision >= revision,
    PATIENCE_MS,
    () => last.output,
  );
  await cluster.stop();
  const undoneTime = `@${Date.now() / 1000}`;
  const restored = await Cluster.start(1, [], restoring(archive));
  onTestFinished(() => restored.stop());

  for (const [protocol, prefix] of Object.entries(PREFIXES)) {
    const where = at(restored.members[0]!, protocol);
    const { changes, gaps } = await lockstepJson('changes', `${prefix}max`, ...where);
    const client = { member: 'n1', host: '127.0.0.1', port: expect.any(Number) };
    const name = protocol === 'redis' ? { name: 'deploy' } : {};
    expect(changes).toMatchObject([
      { after: { value: { text: 'bad' } }, client: { ...client, ...name, protocol } },
      { reason: 'INC-7', client: { ...client, protocol: 'admin' } },
    ]);
    expect(gaps[0].reason).toContain('restored');
    const rollBack = (to: unknown) => lockstep('rollback', prefix, '--to', `${to}`, '-y', ...where);
    await expect(rollBack(undoneTime)).rejects.toThrow('has undone that time');
    await expect(rollBack(revision + 100)).rejects.toThrow('has undone that revision');
    await rollBack(changes[1].revision);
    expect((await lockstepJson('get', `${prefix}max`, ...where)).value.text).toBe('good');
  }
});
