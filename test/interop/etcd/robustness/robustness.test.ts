// @module-tag search

import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { ClusterStatus } from '../../../../packages/admin/src/index.ts';
import { FAULTS } from '../../../chaos/faults.ts';
import { Cluster, type Member } from '../../../support/cluster.ts';
import { FaultyCluster } from '../../../support/faulty-cluster.ts';
import { spawnTied } from '../../../support/processes.ts';
import { TOOLS } from '../../../support/tools.ts';
import { pass, until } from '../../../support/until.ts';
import { readAppliedLog } from './applied-log.ts';
import { persistedRequests } from './persisted-requests.ts';

/**
 * etcd's own robustness checker against three members. A round has a new cluster and only two
 * faults: the model starts empty, and each write of unknown outcome multiplies its search.
 */

const asked = process.env.LOCKSTEP_ROBUSTNESS_ROUNDS;
if (asked !== undefined && !/^[1-9]\d*$/.test(asked)) {
  throw new Error(`LOCKSTEP_ROBUSTNESS_ROUNDS is '${asked}'; give a whole number from 1`);
}

/** The two lengths have no common factor, so twelve rounds have every combination. */
const TRAFFIC = ['EtcdPutDeleteLease', 'Kubernetes', 'EtcdPut', 'KubernetesCreateDelete'];
/** A fault, and the members that it hits, counted from the leader. */
type Fault = `${'kill' | 'freeze'} ${string}`;
const PAIRS: readonly (readonly Fault[])[] = [
  ['kill 0', 'freeze 0'],
  ['freeze 1', 'kill 2'],
  ['freeze 0 1', 'kill 0 1 2'],
];
/** Each member answers this many calls before the first fault, and after every fault. */
const CALLS_BETWEEN_FAULTS = 150;
const isBusy = process.env.LOCKSTEP_ROBUSTNESS_BUSY === '1';

describe.runIf(asked !== undefined)("etcd's robustness checker", () => {
  for (let round = 0; round < Number(asked ?? 1); round++) {
    const traffic = TRAFFIC[round % TRAFFIC.length]!;
    const faults = PAIRS[round % PAIRS.length]!;
    const title = `accepts round ${round + 1}: ${traffic}, ${faults.join(', ')}`;
    it(title, { timeout: 900_000 }, async () => {
      const directory = mkdtempSync(join(tmpdir(), 'lockstep-robustness-'));
      try {
        await record(directory, traffic, faults);
        const valid = await startChecker('TestValidate', directory).passed;
        expect(valid).toMatch(/^valid: /m);
        console.log(valid.match(/^valid: .*/m)![0]);
        if (round === 0) {
          const rejected = await startChecker('TestTampered', directory).passed;
          expect(rejected.match(/^rejected: /gm)).toHaveLength(4);
        }
      } catch (error) {
        console.log(`The clients' reports and the members' data and logs are in ${directory}`);
        throw error;
      }
      rmSync(directory, { recursive: true });
    });
  }
});

/** Leaves the clients' reports and the persisted requests in `directory`. */
async function record(directory: string, traffic: string, faults: readonly Fault[]): Promise<void> {
  const flags = ['--watch-progress-notify-interval', '100ms'];
  const dataDirectory = (name: string): string => join(directory, name);
  const cluster = await Cluster.start(3, flags, { dataDirectory });
  const { members } = cluster;
  const endpoints = members.map(({ ports }) => `127.0.0.1:${ports.etcd}`).join(',');
  const workload = ['-traffic', traffic, '-endpoints', endpoints, `-busy=${isBusy}`];
  const clients = startChecker('TestTraffic', directory, ...workload);
  try {
    await Promise.race([clients.passed, allServe(cluster)]);
    clients.child.stdin!.write('\n');
    await inject(cluster, faults);
    clients.child.stdin!.end();
    await clients.passed;
    const { appliedIndex, stateHash } = await commonState(cluster);
    expect(members.map((member) => member.failures)).toEqual([0, 0, 0]);
    await cluster.stop();

    const logs = await Promise.all(
      members.map(({ name }) => readAppliedLog(dataDirectory(name), appliedIndex)),
    );
    const lists = logs.map(({ commands }) => persistedRequests(commands));
    writeFileSync(join(directory, 'persisted.json'), lists[0]!);
    expect(new Set(lists).size, 'different lists of persisted requests').toBe(1);
    for (const log of logs) expect(log.stateHash, 'the hash of the replayed log').toBe(stateHash);
  } finally {
    clients.child.kill('SIGKILL');
    await cluster.stop();
    for (const { name, output } of members) writeFileSync(join(directory, `${name}.log`), output);
  }
}

async function inject(cluster: Cluster, faults: readonly Fault[]): Promise<void> {
  const nodes = new FaultyCluster(cluster);
  for (const [fault, ...victims] of faults.map((words) => words.split(' '))) {
    const leader = await nodes.leader();
    const strike = FAULTS[fault as 'kill' | 'freeze'];
    await Promise.all(victims.map((offset) => strike(nodes, (leader + Number(offset)) % 3)));
    await pass(randomInt(800, 5000) / (fault === 'kill' ? 2 : 1));
    await nodes.heal();
    await allServe(cluster);
  }
}

/** Waits until the checker's clients use every member. They reconnect with a backoff. */
async function allServe({ members }: Cluster): Promise<void> {
  await Promise.all(
    members.map(async (member) => {
      const goal = (await answeredCalls(member)) + CALLS_BETWEEN_FAULTS;
      const isReached = async (): Promise<boolean> => {
        // Frequent scrapes would take the members' time from the clients.
        await pass(300);
        return (await answeredCalls(member)) >= goal;
      };
      await until(isReached, 120_000, () => `${member.name} answers the checker's clients`);
    }),
  );
}

async function answeredCalls({ ports }: Member): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${ports.etcd}/metrics`)).text();
  const counts = metrics.matchAll(/^grpc_server_handled_total\{.*grpc_code="OK".* (\d+)$/gm);
  return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
}

/** Waits until all members report the same applied index and state hash. */
async function commonState(cluster: Cluster): Promise<ClusterStatus['self']> {
  let states: (ClusterStatus['self'] | undefined)[] = [];
  const summary = (): string[] => states.map((self) => `${self?.appliedIndex} ${self?.stateHash}`);
  await until(
    async () => {
      states = await Promise.all(cluster.members.map(async (each) => (await each.status())?.self));
      return states[0] !== undefined && new Set(summary()).size === 1;
    },
    60_000,
    () => `the members agree: ${summary().join(', ')}`,
  );
  return states[0]!;
}

/** Starts one Go test of `checker/`. `passed` gives its output, or fails with it. */
function startChecker(test: string, directory: string, ...flags: string[]) {
  const args = [
    '-test.run',
    `^${test}$`,
    '-test.timeout',
    '12m',
    '-directory',
    directory,
    ...flags,
  ];
  const child = spawnTied(join(TOOLS, 'etcd-robustness'), args);
  let output = '';
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.on('data', (bytes: Buffer) => {
      output += bytes;
    });
  }
  const passed = new Promise<string>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) =>
      code === 0 ? resolve(output) : reject(new Error(`${test} failed:\n${output}`)),
    );
  });
  return { child, passed };
}
