// @module-tag release

// The lock history of three real members, through kills, lost files and a restore.
import { execFile } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { History } from '../../../packages/admin/src/api.ts';
import { Cluster, MAIN, Member } from '../../support/cluster.ts';
import { freePorts } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { Redis } from '../../support/redis.ts';
import { isLong, rounds } from '../../support/rounds.ts';
import { pass, until } from '../../support/until.ts';
import { HOLDERS } from './holders.ts';

const PATIENCE_MS = 120_000;
const ENDS = ['released', 'expired', 'forced', 'session-closed'] as const;

/** As a client saw it. It has no `end` if a fault kept the client from learning it. */
interface Seen {
  readonly protocol: string;
  readonly name: string;
  readonly who: string;
  readonly token: number;
  end?: string;
}

let cluster: Cluster;
const consulPorts: Record<string, number> = {};
const seen: Seen[] = [];

beforeAll(async () => {
  for (const [i, port] of (await freePorts(3)).entries()) consulPorts[`n${i + 1}`] = port;
  cluster = await Cluster.start(3, [], {
    env: (name) => ({ LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consulPorts[name]}` }),
  });
  for (const member of cluster.members) member.outputMax = 1_000_000;
});
afterAll(() => cluster?.stop());

const adminOf = (member: Member): string => `127.0.0.1:${member.ports.admin}`;
const folderOf = (name: string): string => join(cluster.directory, name, 'history');
const history = async (member: Member, query = ''): Promise<History> =>
  (await fetch(`http://${adminOf(member)}/api/history?limit=1000&${query}`)).json();

async function ofAll(member: Member, query = ''): Promise<History> {
  let answer: History;
  await until(async () => {
    answer = await history(member, query);
    return answer.missing.length === 0;
  }, PATIENCE_MS);
  return answer!;
}

async function hold(protocol: string, name: string, turn: number): Promise<void> {
  const member = cluster.members[turn % 3]!;
  let end: string = ENDS[turn % ENDS.length]!;
  // Consul's shortest session lasts 20 seconds.
  if (end === 'expired' && protocol === 'consul' && !isLong) end = 'released';
  const closers: (() => void)[] = [];
  async function run(): Promise<void> {
    const [who, isShort] = [`worker-${turn}`, end === 'expired'];
    const port = member.ports[protocol] ?? consulPorts[member.name];
    const own = isShort ? `${name}-left-${turn}` : name;
    const held = await HOLDERS[protocol]!({
      port,
      name: own,
      who,
      isShort,
      onAbandon: (close) => closers.push(close),
    });
    const record: Seen = { protocol, name: own, who, token: held.token };
    seen.push(record);
    if (end === 'session-closed' && !held.closeSession) end = 'released';
    if (end === 'released') await held.release();
    else if (end === 'session-closed') await held.closeSession!();
    else if (end === 'forced') {
      const body = JSON.stringify({ protocol, name, token: held.token });
      const headers = { 'content-type': 'application/json' };
      const answer = await fetch(`http://${adminOf(member)}/api/unlock`, {
        method: 'POST',
        headers,
        body,
      });
      if (!answer.ok) throw new Error(await answer.text());
    }
    record.end = end;
  }
  if (!member.running) return;
  const late = pass(5000).then(() => Promise.reject(new Error('no answer')));
  await Promise.race([run(), late]).finally(() => {
    for (const close of closers) close();
  });
}

async function expectAllHolds(member: Member, reasons: unknown[] = []): Promise<void> {
  for (const protocol of Object.keys(HOLDERS)) {
    const { holds, gaps, more } = await ofAll(member, `protocol=${protocol}`);
    expect({ gaps: gaps.map(({ reason }) => reason), more }).toEqual({
      gaps: reasons,
      more: false,
    });
    for (const { name, who, token, end } of seen.filter((one) => one.protocol === protocol)) {
      const found = holds
        .filter((one) => one.token === token)
        .map((one) => ({
          name: one.name,
          who: one.identifier ?? one.holder,
          end: end && one.end?.kind,
        }));
      expect(found, `${protocol} ${token}`).toEqual([{ name, who, end }]);
    }
    expect(holds.filter((one) => !one.grantRevision || one.end?.kind === 'unknown')).toEqual([]);
  }
}

it('has every hold that clients saw, after faults and a kill of all members', async () => {
  let isRunning = true;
  const workers = Object.keys(HOLDERS).map(async (protocol) => {
    // A failed attempt may have left its lock held, so the next one takes another.
    for (let turn = 0, failures = 0; isRunning && turn < 1000; turn++) {
      const name = `${protocol === 'zookeeper' ? '/' : ''}job-${failures}`;
      await hold(protocol, name, turn).catch(() => failures++);
      await pass(200);
    }
  });
  async function progress(): Promise<void> {
    const from = seen.length;
    const count = (protocol: string) =>
      seen.slice(from).filter((one) => one.protocol === protocol && one.end).length;
    await until(() => Object.keys(HOLDERS).every((one) => count(one) >= 4), PATIENCE_MS);
  }
  try {
    for (let round = 0; round < rounds(1, 9); round++) {
      await progress();
      const victim = await (round % 2 === 0 ? cluster.leader() : cluster.follower());
      if (round % 3 === 2) {
        victim.signal('SIGSTOP');
        await pass(3000);
        victim.signal('SIGCONT');
      } else {
        await victim.stop();
        await progress();
        victim.start();
      }
      await cluster.allHealthy();
    }
    await Promise.all(cluster.members.map((member) => member.stop()));
  } finally {
    isRunning = false;
  }
  for (const member of cluster.members) member.start();
  await Promise.all([...workers, cluster.allHealthy()]);
  const [n1] = cluster.members as [Member];
  await until(
    async () => !(await n1.locks()).locks.some(({ name }) => name.includes('left')),
    PATIENCE_MS,
  );

  console.log(
    `Clients saw ${seen.length} holds, and the end of ${seen.filter(({ end }) => end).length}.`,
  );
  expect(seen.map(({ end }) => end)).toEqual(expect.arrayContaining([...ENDS]));
  await expectAllHolds(n1);
  const { holds, events } = await ofAll(n1);
  expect(holds.map(({ client }) => client?.member)).toEqual(
    expect.arrayContaining(['n1', 'n2', 'n3']),
  );
  expect(events.filter(({ kind }) => kind === 'leader').length).toBeGreaterThanOrEqual(
    isLong ? 2 : 3,
  );
  const logs = cluster.members.map(({ output }) => output).join();
  expect(logs).not.toContain('worker-');
  expect(logs).toMatch(/Lock .*job-\d+-left.* expired\. Its holder was 127\.0\.0\.1:/);
}, 600_000);

it('fills a gap from a peer, follows, names what remains, and shows what a restore undid', async () => {
  const [n1, n2, n3] = cluster.members as [Member, Member, Member];
  const lockstep = (...words: string[]) => promisify(execFile)(process.execPath, [MAIN, ...words]);
  const snapshot = join(cluster.directory, 'snapshot');
  await lockstep('snapshot', 'save', snapshot, '--admin', adminOf(n1));
  await n1.stop('SIGTERM');
  rmSync(folderOf('n1'), { recursive: true });
  n1.start();
  await cluster.allHealthy();
  await expectAllHolds(n1, [expect.stringMatching(/^Events of n1 may be missing/)]);

  const redis = await Redis.open(n2.ports.redis);
  onTestFinished(() => redis.close());
  const words = [MAIN, 'history', 'late', '--follow', '--admin', adminOf(n1)];
  const follower = spawnTied(process.execPath, words, { stdio: ['ignore', 'pipe', 'ignore'] });
  onTestFinished(() => void follower.kill());
  let printed = '';
  follower.stdout!.on('data', (chunk) => {
    printed += chunk;
  });
  for (const who of ['ann', 'bob', 'cid']) {
    await redis.call('DEL', 'late');
    await redis.call('SET', 'late', who, 'NX', 'PX', 600_000, 'FENCE');
    await until(() => printed.includes(`: ${who},`), PATIENCE_MS);
  }
  const lines = [...printed.matchAll(/(\w+) +late \(redis\): (\w+)/g)].map(
    ([, kind, who]) => `${kind} ${who}`,
  );
  expect(lines.join(', ')).toBe('granted ann, forced ann, granted bob, forced bob, granted cid');
  follower.kill();
  expect(
    await redis.call('LOCK', 'HISTORY', seen.find((one) => one.protocol === 'redis')!.name),
  ).not.toEqual([]);

  await n2.stop('SIGTERM');
  await n3.stop();
  const alone = await history(n1, 'name=job-0');
  expect(alone.missing.map(({ member }) => member)).toEqual(['n2', 'n3']);
  expect(alone.gaps.map(({ reason }) => reason)).toEqual([
    expect.stringContaining('history begins'),
    expect.stringContaining('quorum'),
  ]);
  await n1.stop();

  const where = ['--name=r', `--data-dir=${join(cluster.directory, 'r')}`];
  await lockstep(
    'snapshot',
    'restore',
    snapshot,
    ...where,
    `--initial-cluster=r=127.0.0.1:${n3.ports.peer}`,
  );
  cpSync(folderOf('n2'), folderOf('r'), { recursive: true });
  const listen = Object.entries(n3.ports).map(
    ([name, port]) => `--listen-${name}=127.0.0.1:${port}`,
  );
  const restored = new Member('r', n3.ports, [...where, ...listen]);
  cluster.admit(restored);
  restored.start();
  await until(() => restored.healthy(), PATIENCE_MS);
  const { holds, gaps } = await history(restored, 'name=late&lost=1');
  expect(holds.map(({ end }) => end?.kind)).toEqual(['forced', 'forced', 'undone']);
  expect(gaps.at(-1)!.reason).toContain('restored');
}, 600_000);
