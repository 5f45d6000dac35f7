// Hand-written clients of three protocols, whose every request and reply the checker gets.
import {
  checkHistory,
  monotonicNs,
  type Operation,
  readHistory,
} from '../../../tools/checker/src/index.ts';
import { Etcd } from '../../support/etcd.ts';
import { until } from '../../support/until.ts';
import { body, Op, ZooKeeper } from '../../support/zookeeper.ts';
import { EtcdLease } from '../clients/etcd-lease.ts';
import { EtcdLock } from '../clients/etcd-lock.ts';
import { EtcdRegister } from '../clients/etcd-register.ts';
import { EtcdWatcher } from '../clients/etcd-watcher.ts';
import { RedisLease } from '../clients/redis-lease.ts';
import { RedisLock } from '../clients/redis-lock.ts';
import { RedisRegister } from '../clients/redis-register.ts';
import { RedlockClient } from '../clients/redlock.ts';
import { LOCK, RESOURCE, ZooKeeperLock } from '../clients/zookeeper-lock.ts';
import { NODES, nodeOf, ZooKeeperRegister } from '../clients/zookeeper-register.ts';
import { ZooKeeperWatcher } from '../clients/zookeeper-watcher.ts';
import { readEverything } from '../final-reads.ts';
import { type Actor, Stage } from '../stage.ts';
import type { Supervisor } from '../supervisor.ts';

/** With fewer faults, some of the clients may be left without a turn. */
const TURNS_FAULTS_MIN = 30;
/** With fewer faults, the few holders of one protocol may all have been punctual. */
const PROTOCOLS_FAULTS_MIN = 150;

/** Registers, counters, fenced locks with pausing holders, leases, sessions and watchers. */
export async function registers(supervisor: Supervisor): Promise<void> {
  const operations = await run(supervisor, actors);
  if (supervisor.plan.size < TURNS_FAULTS_MIN) return;
  // No client here writes an ephemeral node, or reports a hold.
  const checks = checkHistory(operations).filter(({ check }) => !/ephemerals|holders/.test(check));
  for (const { check, judged } of checks) expectSome(supervisor, check, judged);
  if (supervisor.plan.size < PROTOCOLS_FAULTS_MIN) return;
  for (const protocol of ['etcd', 'zookeeper', 'redis']) {
    const own = operations.filter((one) => isRefusal(one) && one.door === protocol);
    expectSome(supervisor, `stale writes at ${protocol}`, own.length);
  }
}

/** Redis clients that take one lock in all the ways that there are. */
export async function mixedLock(supervisor: Supervisor): Promise<void> {
  const operations = await run(supervisor, mixedFleet);
  if (supervisor.plan.size < TURNS_FAULTS_MIN) return;
  const grants = operations.filter((one) => one.op === 'acquire' && typeof one.result === 'number');
  for (const [prefix, way] of Object.entries(FLEET)) {
    expectSome(supervisor, way, grants.filter(({ client }) => client.startsWith(prefix)).length);
  }
}

const isRefusal = (one: Operation): boolean => one.op === 'guarded' && one.result === false;

/** A check of nothing would pass too. */
function expectSome(supervisor: Supervisor, what: string, count: number): void {
  if (count === 0) supervisor.violated(`not tested: ${what}`);
}

/** Runs the clients through all faults, reads every acknowledged key, and returns the history. */
async function run(supervisor: Supervisor, cast: (stage: Stage) => Actor[]): Promise<Operation[]> {
  const { recorder, seed, plan } = supervisor;
  const nodes = await supervisor.start();
  const stage = new Stage(nodes.cluster!, recorder, seed);
  const from = await prepare(stage);
  const watchers = stage.cluster.members.map(
    ({ name }, i) => new EtcdWatcher(stage, `watch-${name}`, i, from),
  );
  const running = [...cast(stage), ...watchers].map((actor) => actor.run());
  try {
    await supervisor.strikeAll(nodes);
  } finally {
    stage.stopping = true;
    await Promise.all(running);
  }
  await watchToTheEnd(stage, watchers);
  const lost = await readEverything(stage);
  if (lost > 0) supervisor.violated(`${lost} acknowledged keys are lost`);

  recorder.flush();
  const { operations } = readHistory(recorder.path);
  const refused = operations.filter(isRefusal).length;
  supervisor.log(`${stage.acknowledged.length} acknowledged keys, ${refused} stale writes refused`);
  if (plan.size >= TURNS_FAULTS_MIN) expectSome(supervisor, 'stale writes', refused);
  return operations;
}

function actors(stage: Stage): Actor[] {
  const all: Actor[] = [];
  stage.cluster.members.forEach((_, i) => {
    all.push(
      new EtcdRegister(stage, 'etcd', `e${i}`, i),
      new ZooKeeperRegister(stage, 'zookeeper', `z${i}`, i),
      new RedisRegister(stage, 'redis', `r${i}`, i),
      new ZooKeeperWatcher(stage, 'zookeeper', `zw${i}`, i),
      new EtcdLock(stage, 'etcd', `el${i}`),
      new ZooKeeperLock(stage, 'zookeeper', `zl${i}`),
      new RedisLock('LOCK family', stage, 'redis', `rl${i}`),
      new RedisLock('SET NX', stage, 'redis', `rs${i}`),
    );
  });
  // These move from member to member.
  all.push(
    new EtcdRegister(stage, 'etcd', 'e*'),
    new ZooKeeperRegister(stage, 'zookeeper', 'z*'),
    new RedisRegister(stage, 'redis', 'r*'),
    new EtcdLease(stage, 'etcd', 'ee'),
    new RedisLease(stage, 'redis', 're'),
    // A fleet that is being moved: one lock, three ways to take it.
    new RedisLock('one who waits', stage, 'redis', 'mw'),
    new RedisLock('one who polls', stage, 'redis', 'mp'),
    new RedlockClient(stage, 'redis', 'mr'),
  );
  return all;
}

const FLEET = { mw: 'LOCK ACQUIRE … BLOCK', mp: 'SET NX PX', mr: 'redlock' } as const;

function mixedFleet(stage: Stage): Actor[] {
  return stage.cluster.members.flatMap((_, i) => [
    new RedisLock('one who waits', stage, 'redis', `mw${i}`, i),
    new RedisLock('one who polls', stage, 'redis', `mp${i}`, i),
    new RedlockClient(stage, 'redis', `mr${i}`, i),
  ]);
}

/** The nodes that ZooKeeper clients expect; gives the revision at which watching begins. */
async function prepare({ cluster, recorder }: Stage): Promise<number> {
  const [member] = cluster.members;
  if (member === undefined) throw new Error('no members');
  const zookeeper = await ZooKeeper.open(member.ports.zookeeper);
  const nodes = ['/chaos', '/chaos/u', LOCK, RESOURCE];
  for (let i = 0; i < NODES; i++) nodes.push(nodeOf(i));
  for (const path of nodes) {
    const call = monotonicNs();
    const { error, zxid } = await zookeeper.call(Op.create, body.create(path, ''));
    if (error !== 0) throw new Error(`create ${path}: ${error}`);
    const when = { call, return: monotonicNs(), outcome: 'ok', revision: Number(zxid) } as const;
    const base = { client: 'preparation', door: 'zookeeper', key: path } as const;
    recorder.record({ ...base, ...when, op: 'write', value: '' });
  }
  zookeeper.close();
  const etcd = new Etcd(member.ports.etcd);
  const { header } = await etcd.put('before', 'x');
  etcd.close();
  return (header?.revision ?? 0) + 1;
}

/** Watchers are complete when they have been told the last write of all. */
async function watchToTheEnd(stage: Stage, watchers: readonly EtcdWatcher[]): Promise<void> {
  const [member] = stage.cluster.members;
  const etcd = new Etcd(member?.ports.etcd ?? 0);
  const { header } = await etcd.put('chaos/end', 'x');
  etcd.close();
  const revision = header?.revision ?? 0;
  stage.stopping = false;
  const running = watchers.map((watcher) => watcher.run());
  await until(() => watchers.every(({ last }) => last >= revision), 60_000).catch(() => undefined);
  stage.stopping = true;
  await Promise.all(running);
  // Whoever was not told by now has missed it.
  for (const watcher of watchers) watcher.complete(revision);
}
