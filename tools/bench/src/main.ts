import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Recorder } from '@lockstep/checker';
import { startBarePipeline } from './bare-pipeline.ts';
import { type PARTS, readCommandLine } from './command-line.ts';
import { startEmptyGrpc } from './empty-grpc.ts';
import { EtcdConnections, type PATHS } from './etcd-client.ts';
import { fanOutClient, grantLeases, keepAliveClient } from './etcd-streams.ts';
import { measureHandOver } from './hand-over.ts';
import { benchHeadline } from './headline/run.ts';
import { recordedEtcdClient, recordedRedisLockClient, recordedZooKeeperClient } from './history.ts';
import { drive, type LoadClient, type LoadResult, roundRobin } from './load.ts';
import {
  type LockstepServers,
  type Servers,
  startEtcd,
  startLockstep,
  startRedis,
  startZooKeeper,
} from './processes.ts';
import { redisBenchmark } from './redis-benchmark.ts';
import { type LockLoad, loadReleaseScript, redisClient, redisLockClient } from './redis-client.ts';
import { printHeader, printLine } from './report.ts';
import { measureFanOut } from './zookeeper-fan-out.ts';
import { type ZooKeeperLoad, zookeeperClient } from './zookeeper-loads.ts';

const { values, parts, rows, restartRows } = readCommandLine();
const countsOf = (text: string): number[] => text.split(',').map(Number);
const counts = countsOf(values.clients ?? '1,10,100,500');
const lockCounts = countsOf(values.clients ?? '1,10,50,100,500');
const redisCounts = countsOf(values.clients ?? '50,500');
const isAsked = (workload: string): boolean => workload.includes(values.only);
const measureMs = Number(values.seconds ?? 5) * 1000;
const value = Buffer.alloc(Number(values.value), 'v');
const leases = Number(values.leases);
const MEMBERS = 3;
/** The number of watchers in the fan-out workload. */
const TOLD = 1000;
const recorder =
  values.history === undefined ? undefined : new Recorder(values.history, 'lockstep-bench');
const nodeArgs = values['node-args'].split(' ').filter((arg) => arg !== '');

type MakeClients = (count: number) => { clients: LoadClient[]; close: () => void };

const run = async (servers: Servers, make: MakeClients, count: number): Promise<LoadResult> => {
  const { clients, close } = make(count);
  const result = await drive(clients, 1000, measureMs, () => servers.cpuMs());
  close();
  return result;
};
const warmUp = async (make: MakeClients): Promise<void> => {
  const { clients, close } = make(100);
  await drive(clients, 0, Number(values['warm-up'] ?? 10) * 1000);
  close();
  // Flush the warm-up's dirty pages, which would slow the first measurements.
  spawnSync('sync');
};
/** Spreads clients over the members. A single client asks all members round-robin. */
const many = (count: number, one: (id: number) => LoadClient): LoadClient[] => {
  const clients = Array.from({ length: count === 1 ? MEMBERS : count }, (_, id) => one(id));
  return count === 1 ? [roundRobin(clients)] : clients;
};
const pick = (ports: readonly number[], id: number): number =>
  ports[values['one-member'] ? 0 : id % ports.length] ?? 0;

const etcd =
  (ports: readonly number[], kind: keyof typeof PATHS, recorder?: Recorder): MakeClients =>
  (count) => {
    const used = values['one-member'] ? ports.slice(0, 1) : ports;
    const connections = new EtcdConnections(used, Math.min(count, 30));
    return {
      clients: many(count, (id) =>
        recorder === undefined || kind === 'empty' || kind === 'txn'
          ? connections.client(id, kind, value)
          : recordedEtcdClient(connections.of(id), id, kind, value, recorder),
      ),
      close: () => connections.close(),
    };
  };
const keepAlive =
  (ports: readonly number[]): MakeClients =>
  (count) => {
    const connections = new EtcdConnections(ports, Math.min(count, 30));
    return {
      clients: many(count, (id) => keepAliveClient(connections, id, count, leases)),
      close: () => connections.close(),
    };
  };
const fanOut =
  (ports: readonly number[]): MakeClients =>
  () => {
    const connections = new EtcdConnections(ports, 30);
    return {
      clients: [fanOutClient(connections, TOLD, value)],
      close: () => connections.close(),
    };
  };
const zookeeper =
  (ports: readonly number[], kind: ZooKeeperLoad, recorder?: Recorder): MakeClients =>
  (count) => ({
    clients: many(count, (id) =>
      recorder === undefined || (kind !== 'set' && kind !== 'get')
        ? zookeeperClient(pick(ports, id), id, kind, value)
        : recordedZooKeeperClient(pick(ports, id), id, kind, value, recorder),
    ),
    close: () => undefined,
  });
const redis =
  (ports: readonly number[], command: 'get' | 'set', pipelined = 1): MakeClients =>
  (count) => ({
    clients: many(count, (id) => redisClient(pick(ports, id), id, command, value, pipelined)),
    close: () => undefined,
  });
const locks =
  (ports: readonly number[], sha: string, load: LockLoad, recorder?: Recorder): MakeClients =>
  (count) => ({
    clients: many(count, (id) =>
      recorder === undefined
        ? redisLockClient(pick(ports, id), id, sha, load)
        : recordedRedisLockClient(pick(ports, id), id, sha, recorder),
    ),
    close: () => undefined,
  });

/** Measures Lockstep and then the baseline at each client count, so that conditions match. */
async function versus(
  name: string,
  [servers, others]: readonly [Servers, (Servers | undefined)?],
  ours: MakeClients,
  baseline: MakeClients | undefined,
  at: readonly number[] = counts,
) {
  if (!isAsked(name)) return;
  await warmUp(ours);
  if (baseline !== undefined) await warmUp(baseline);
  for (const count of at) {
    const left = await run(servers, ours, count);
    const right = others && baseline && (await run(others, baseline, count));
    printLine(name, left, right);
  }
}

/**
 * Single-threaded benchmarks without network or adapters: Raft with an in-memory log, Raft with the
 * write-ahead log on an in-memory disk, and three complete replicas.
 */
function benchCore(): void {
  const folder = new URL('../../../packages/replica/bench/', import.meta.url);
  const spawn = (script: string, ...args: readonly string[]): void => {
    const flags = ['--conditions=@lockstep/source', '--import', 'tsx'];
    const path = fileURLToPath(new URL(script, folder));
    spawnSync(process.execPath, [...flags, ...nodeArgs, path, ...args], { stdio: 'inherit' });
  };
  for (const log of ['memory', 'wal']) {
    for (const inFlight of ['1', '100', '1000']) spawn('consensus.ts', inFlight, log);
  }
  for (const inFlight of ['10', '100', '1000']) {
    for (const through of ['leader', 'follower']) spawn('replicas.ts', inFlight, '100000', through);
  }
}

async function benchCeilings(): Promise<void> {
  const bare = await startBarePipeline(24_100);
  const name = 'ceiling: bare pipeline';
  await versus(name, [bare], redis(bare.ports, 'set'), undefined, lockCounts);
  await versus(
    `${name}, 16 at a time`,
    [bare],
    redis(bare.ports, 'set', 16),
    undefined,
    redisCounts,
  );
  await bare.stop();
  const empty = await startEmptyGrpc(24_110);
  await versus('ceiling: empty gRPC', [empty], etcd(empty.ports, 'empty'), undefined);
  await empty.stop();
}

async function benchEtcd(ours: LockstepServers): Promise<void> {
  const baseline = values['no-rival'] ? undefined : await startEtcd(24_200);
  const both = [ours, baseline] as const;
  const kinds =
    recorder === undefined ? (['put', 'get', 'txn'] as const) : (['put', 'get'] as const);
  for (const kind of kinds) {
    await versus(
      `etcd ${kind}`,
      both,
      etcd(ours.etcd, kind, recorder),
      baseline && etcd(baseline.ports, kind),
    );
  }
  if (recorder === undefined && isAsked('etcd keep-alive')) {
    await grantLeases(ours.etcd, leases);
    if (baseline !== undefined) await grantLeases(baseline.ports, leases);
    await versus(
      'etcd keep-alive',
      both,
      keepAlive(ours.etcd),
      baseline && keepAlive(baseline.ports),
    );
  }
  if (recorder === undefined) {
    const told = `etcd put told to ${TOLD} watchers`;
    await versus(told, both, fanOut(ours.etcd), baseline && fanOut(baseline.ports), [1]);
  }
  await baseline?.stop();
}

async function benchZooKeeper(ours: LockstepServers): Promise<void> {
  const baseline = values['no-rival'] ? undefined : await startZooKeeper(24_300);
  const both = [ours, baseline] as const;
  for (const kind of ['set', 'get'] as const) {
    const left = zookeeper(ours.zookeeper, kind, recorder);
    await versus(`ZooKeeper ${kind}`, both, left, baseline && zookeeper(baseline.ports, kind));
  }
  // These workloads record no history.
  if (recorder === undefined) await benchZooKeeperSessions(ours, baseline);
  await baseline?.stop();
}

const ZOOKEEPER_LOADS = [
  ['create', 'ZooKeeper create', counts],
  ['ephemeral', 'ZooKeeper ephemeral create, delete', [100]],
  ['connect', 'ZooKeeper session open + close', [100]],
] as const;
const WATCHERS = 10_000;

async function benchZooKeeperSessions(ours: LockstepServers, baseline: Servers | undefined) {
  for (const [kind, name, at] of ZOOKEEPER_LOADS) {
    const left = zookeeper(ours.zookeeper, kind);
    await versus(name, [ours, baseline], left, baseline && zookeeper(baseline.ports, kind), at);
  }
  const name = 'ZooKeeper events of one change';
  if (!isAsked(name)) return;
  const left = await measureFanOut(ours.zookeeper, WATCHERS, 10);
  const right = baseline && (await measureFanOut(baseline.ports, WATCHERS, 10));
  printLine(name, left, right);
}

async function benchRedis(ours: LockstepServers): Promise<void> {
  const baseline = values['no-rival'] ? undefined : await startRedis(24_400);
  const both = [ours, baseline] as const;
  const sha = await loadReleaseScript(ours.redis[0] ?? 0);
  if (baseline !== undefined) await loadReleaseScript(baseline.ports[0] ?? 0);
  const plain = locks(ours.redis, sha, {}, recorder);
  await versus('Redis lock', both, plain, baseline && locks(baseline.ports, sha, {}), lockCounts);
  // Only the plain lock workload records a history.
  if (recorder === undefined) {
    const fenced = locks(ours.redis, sha, { fenced: true });
    await versus(
      'Redis lock, fenced against our plain one',
      [ours, ours],
      fenced,
      plain,
      redisCounts,
    );
    const rows = (ports: readonly number[]) => locks(ports, sha, { pipelined: 16 });
    await versus(
      'Redis lock, 16 at a time',
      both,
      rows(ours.redis),
      baseline && rows(baseline.ports),
      redisCounts,
    );
    const reads = (ports: readonly number[]) => redis(ports, 'get');
    await versus(
      'Redis get',
      both,
      reads(ours.redis),
      baseline && reads(baseline.ports),
      redisCounts,
    );
    if (baseline !== undefined) await benchRedisBenchmark(ours, baseline);
  }
  await baseline?.stop();
}

async function benchRedisBenchmark(ours: LockstepServers, baseline: Servers): Promise<void> {
  for (const test of ['-t set', '-t set -P 16', '-t get']) {
    const name = `redis-benchmark ${test}`;
    const flags = [...test.split(' '), '-d', values.value];
    for (const count of isAsked(name) ? redisCounts : []) {
      const left = await redisBenchmark(ours, pick(ours.redis, 0), count, flags, measureMs);
      const right = await redisBenchmark(
        baseline,
        pick(baseline.ports, 0),
        count,
        flags,
        measureMs,
      );
      printLine(name, left, right);
    }
  }
}

async function benchHandOver(ours: LockstepServers): Promise<void> {
  for (const port of ours.redis) {
    const result = await measureHandOver(port, 500);
    const ratio = (result.p50Ms / result.commitP50Ms).toFixed(2);
    console.log(
      `lock hand-over at ${port}: p50 ${result.p50Ms.toFixed(2)} ms, ` +
        `p99 ${result.p99Ms.toFixed(2)} ms, one commit ${result.commitP50Ms.toFixed(2)} ms, ` +
        `ratio ${ratio}`,
    );
  }
}

const wants = (part: (typeof PARTS)[number]): boolean => parts.includes(part);
if (wants('headline')) {
  await benchHeadline({
    rows,
    turns: Number(values.turns),
    turnMs: Number(values.seconds ?? 1) * 1000,
    warmUpMs: Number(values['warm-up'] ?? 20) * 1000,
    valueBytes: value.length,
    nodeArgs,
    flags: ['--etcd-grpc', values['etcd-grpc']],
    against: values.against && resolve(values.against),
    tenants: Number(values.tenants),
    chart: values.chart,
    printsTurns: values['each-turn'],
    port: Number(values.port),
    restart: { rows: restartRows, keys: Number(values.keys), restarts: Number(values.restarts) },
  }).catch((error: Error) => {
    console.error(`bench: ${error.message}`);
    process.exit(1);
  });
  if (parts.length === 1) process.exit(0);
  console.log();
}
console.log(`node ${process.version}, ${value.length}-byte values, ${measureMs / 1000} s a line\n`);
if (wants('core')) benchCore();
if (parts.some((part) => part !== 'core' && part !== 'headline')) printHeader();
if (wants('ceilings')) await benchCeilings();
const protocolParts = [
  ['etcd', benchEtcd],
  ['zookeeper', benchZooKeeper],
  ['redis', benchRedis],
  ['hand-over', benchHandOver],
] as const;
for (const [part, bench] of protocolParts) {
  if (!wants(part)) continue;
  const ours = await startLockstep(24_000, nodeArgs, ['--etcd-grpc', values['etcd-grpc']]);
  await bench(ours);
  await ours.stop();
}
if (recorder !== undefined) {
  recorder.close();
  console.log(`${recorder.count} operations in ${recorder.path}`);
}
process.exit(0);
