// An upgrade with --max-feature-level can be undone, against the real build of the last release.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { operatorAt } from '../support/bridge-operator.ts';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { Redis } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { until } from '../support/until.ts';
import {
  type Clients,
  connect,
  readAll,
  trackedPrefix,
  writeKeys,
  writeLockAndUsers,
} from './stored-releases/contents.ts';

const OLD = previousBuild().main;
const HELD = RELEASES.at(-1)!.featureLevel;
const FLAG = `--max-feature-level=${HELD}`;
const consulPort = await freePort();
const env = (name: string): NodeJS.ProcessEnv =>
  name === 'n1' ? { LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consulPort}` } : {};

async function withClients<T>(member: Member, use: (clients: Clients) => Promise<T>): Promise<T> {
  const clients = await connect(member, consulPort);
  return use(clients).finally(clients.close);
}

const contentsAt = (member: Member) => withClients(member, (clients) => readAll(clients, HELD));
const levelAt = async (member: Member) => (await member.status())?.self.featureLevel;

/** Waits until the member's own hello is applied, so that its record shows this process. */
async function restartAs(member: Member, main: string, signal: NodeJS.Signals = 'SIGTERM') {
  await member.stop(signal);
  const args = member.args as string[];
  args.splice(0, args.length, ...args.filter((one) => one !== FLAG));
  if (main === MAIN) args.push(FLAG);
  member.main = main;
  member.start();
  await until(
    async () => (await member.healthy()) && (await member.status())?.self.pendingCommands === 0,
    120_000,
    () => member.output,
  );
}

describe.skipIf(OLD === undefined || HELD === FEATURE_LEVEL)('a held upgrade', () => {
  let cluster: Cluster;
  let [n1, n2, n3]: Member[] = [];
  let written: object;
  const lockstep = (...words: string[]) => operatorAt(n1).lockstep(...words);
  const finalize = () => operatorAt(n1).ask('/api/upgrade/finalize', {});
  const expectOneState = async () => expect(new Set(await cluster.stateHashes()).size).toBe(1);

  beforeAll(async () => {
    cluster = await Cluster.start(3, ['--request-timeout=60s'], { main: OLD!, env });
    [n1, n2, n3] = cluster.members;
    await until(async () => (await levelAt(n1)) === HELD, 60_000);
    await withClients(n1, (clients) => writeKeys(clients, 'before', HELD));
  });
  afterAll(() => cluster?.stop());

  it('is not finalized while members run the old version, which store the same state', async () => {
    await restartAs(n1, MAIN);
    await withClients(n1, (clients) => writeKeys(clients, 'mixed', HELD));
    expect(await finalize()).toMatchObject({
      status: 409,
      error: `cannot raise the feature level to ${FEATURE_LEVEL}: n2 runs an older version, n3 runs an older version`,
    });
    expect((await lockstep('status')).stdout).toContain('once n2, n3 are upgraded');
    await expectOneState();
  });

  it('stays at the held level on new members, and says so', async () => {
    for (const member of [n2, n3]) await restartAs(member, MAIN);
    await withClients(n1, async (clients) => {
      await writeKeys(clients, 'held', HELD);
      await writeLockAndUsers(clients, HELD);
    });
    written = await contentsAt(n1);
    const { ask, doctor, alarm } = operatorAt(n1);
    await until(async () => (await alarm('level-held'))?.reason.includes('n3') === true, 60_000);
    const [status, findings] = await Promise.all([lockstep('status'), doctor()]);
    expect(status.stdout).toContain(
      `feature level ${HELD}, held at ${HELD} by --max-feature-level on n1, n2, n3; ` +
        `\`lockstep upgrade finalize\` raises it to ${FEATURE_LEVEL}`,
    );
    expect(findings('level-held')).toMatchObject([
      { level: 'warning', command: expect.stringContaining('lockstep upgrade finalize') },
    ]);
    await expect
      .poll(async () => (await ask('/api/clients')).missing, { timeout: 60_000 })
      .toEqual([]);
  });

  it.runIf(isLong)('gives the old version snapshots that it can read', async () => {
    const learner = await cluster.newcomer();
    const peer = `127.0.0.1:${learner.peerPort}`;
    const add = { action: 'add', name: learner.name, peerAddress: peer, learner: true };
    expect(await operatorAt(n1).ask('/members', add)).toMatchObject({ status: 200 });
    expect((await finalize()).error).toContain(`${learner.name} has never started`);
    cluster.admit(learner);
    await restartAs(learner, OLD!);
    await expectOneState();
    await cluster.forget(learner);
    expect((await lockstep('member', 'remove', learner.name)).code).toBe(0);
  });

  it('rolls all members back with nothing lost, also after a refused finalize', async () => {
    expect((await lockstep('snapshot', 'save', join(cluster.directory, 'held'))).code).toBe(0);
    // The record of n3 still says that it runs the new version.
    await n3.stop('SIGTERM');
    expect((await finalize()).error).toMatch(/n3 (is not connected|did not answer)/);
    await restartAs(n3, OLD!);
    await expectOneState();
    // A killed member replays its log, and a stopped one loads its checkpoint.
    await restartAs(n2, OLD!, 'SIGKILL');
    await restartAs(n1, OLD!);
    expect(await contentsAt(n1)).toEqual(written);
    await withClients(n1, (clients) => writeKeys(clients, 'back', HELD));
    await expectOneState();
  });

  it('is finalized without a restart, and a member that keeps the flag starts', async () => {
    const before = await contentsAt(n1);
    await Promise.all(cluster.members.map((member) => restartAs(member, MAIN)));
    const holder = await Redis.open(n2.ports.redis);
    onTestFinished(() => holder.close());
    const token = await holder.call('LOCK', 'ACQUIRE', 'tied', 'me', 'EX', 3600);
    const isConnected = async () => (await n1.status())?.self.peers.every((one) => one.connected);
    await until(async () => (await isConnected()) === true, 60_000);
    const { code, stdout } = await lockstep('upgrade', 'finalize', '--reason', 'proved');
    expect([code, stdout]).toEqual([0, expect.stringContaining(`level to ${FEATURE_LEVEL}.`)]);
    expect(await holder.call('LOCK', 'TOKEN', 'tied', 'me')).toBe(token);
    expect(await holder.call('LOCK', 'RELEASE', 'tied', 'me')).toBe(1);
    await until(() => /Audit: finalize upgrade .*proved/.test(n1.output), 60_000);

    await restartAs(n3, MAIN);
    await until(() => n3.output.includes('so you can remove the flag'), 60_000);
    expect((await n3.status())?.self).not.toHaveProperty('levelHold');
    expect(await finalize()).toEqual({ status: 200, featureLevel: FEATURE_LEVEL, changed: false });
    expect(await contentsAt(n1)).toEqual(before);
    expect(cluster.members.map(({ failures }) => failures)).toEqual([0, 0, 0]);
  });

  it('lists and rolls back what was changed in each phase', async () => {
    const { ask } = operatorAt(n1);
    for (const part of ['before', 'mixed', 'held', 'back']) {
      const scope = { protocol: 'redis', prefix: trackedPrefix('redis', part) };
      const query = new URLSearchParams(scope);
      const { changes } = await ask(`/api/changes?${query}`);
      expect(changes, part).toHaveLength(3);
      const toRevision = changes[2].revision - 1;
      const { id: ifPlan } = await ask(`/api/rollback?${query}&toRevision=${toRevision}`);
      const { status, steps } = await ask('/api/rollback', { ...scope, toRevision, ifPlan });
      expect([status, steps?.length], part).toEqual([200, 3]);
    }
  });

  it.runIf(isLong)('leaves a snapshot that the old version restores', async () => {
    await n1.stop();
    const prepare = (member: Member): void => {
      const flags = member.args.slice(1, 5);
      const words = ['snapshot', 'restore', join(cluster.directory, 'held'), '--name', 'n1'];
      execFileSync(process.execPath, [OLD!, ...words, ...flags]);
    };
    const restored = await Cluster.start(1, [], { main: OLD!, env, prepare });
    onTestFinished(() => restored.stop());
    expect(await contentsAt(restored.members[0])).toEqual(written);
  });

  it.runIf(isLong)('holds a new cluster, which the old version then opens', async () => {
    await cluster.stop();
    const fresh = await Cluster.start(3, [FLAG], { env });
    onTestFinished(() => fresh.stop());
    const [first] = fresh.members;
    await until(async () => (await levelAt(first)) === HELD, 60_000);
    await withClients(first, async (clients) => {
      await writeKeys(clients, 'fresh', HELD);
      await writeLockAndUsers(clients, HELD);
    });
    const contents = await contentsAt(first);
    await Promise.all(fresh.members.map((member) => restartAs(member, OLD!, 'SIGKILL')));
    expect(await contentsAt(first)).toEqual(contents);
  });
});
