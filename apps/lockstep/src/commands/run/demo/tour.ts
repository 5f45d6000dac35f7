// `lockstep demo --tour`: real worker processes against the demo's cluster. Every line that the
// tour prints is an observed result, and it fails if one differs from what it set out to show.

import { type ChildProcess, fork } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { styleText } from 'node:util';
import type { LockRow } from '@lockstep/state-machine';
import { askLocks, askMembers } from '../../../client/admin-client.ts';
import { useAdminToken } from '../../../client/credentials.ts';
import { formatMs } from '../../../client/output.ts';
import { unlessStalled } from '../../../client/stall-limit.ts';
import { printLockTable } from '../../locks/locks.ts';
import type { WorkerOrder, WorkerPlan, WorkerReport } from './tour-worker.ts';

export interface TourCluster {
  readonly admin: readonly string[];
  readonly redisPorts: readonly number[];
  readonly directory: string;
  /** Sends SIGKILL to a member. */
  kill(name: string): void;
}

const LOCK = 'nightly-report';
const FILE = 'report.txt';
const SHORT_LEASE_MS = 4000;
/** Outlasts an election, also on a busy machine. */
const LONG_LEASE_MS = 30_000;
const WAIT_MS_MAX = 60_000;
/** Time to read a step. Output that is not a terminal does not wait. */
const READING_MS = 5000;

export async function runTour(cluster: TourCluster): Promise<void> {
  const { admin } = cluster;
  // The members have inherited these variables.
  const { LOCKSTEP_ADMIN_TOKEN: adminToken, LOCKSTEP_ADMIN_TOKEN_FILE: file } = process.env;
  useAdminToken({ adminToken: adminToken || undefined, adminTokenFile: file || undefined }, admin);
  const directory = mkdtempSync(join(cluster.directory, 'tour-'));
  const first = new Worker('worker-1', SHORT_LEASE_MS, cluster, directory);
  const second = new Worker('worker-2', LONG_LEASE_MS, cluster, directory);
  // The tour kills a member itself, so it needs no warning that one is missing.
  const showLock = () => printLockTable(admin, { prefix: LOCK });

  await step(`1. Two workers want the lock '${LOCK}', which protects ${FILE}.`);
  console.log(`worker-1 gets the lock with token ${(await first.do('acquire')).token}.`);
  await first.write('accepted');
  const granted = second.do('acquire');
  await poll('worker-2 to wait', async () => {
    const lock = await readLock(admin);
    return lock?.waiters === 1 || lock?.holder === 'worker-2' || undefined;
  });
  await showLock();

  await step('2. worker-1 freezes, as in a long garbage collection or a VM migration.');
  const pausedAt = performance.now();
  console.log(`${first.signal('SIGSTOP')}   (its lease is ${formatMs(SHORT_LEASE_MS)})`);
  const { token } = await granted;
  console.log(
    `After ${since(pausedAt)} the lease has expired. worker-2 gets the lock with token ${token}.`,
  );
  await second.write('accepted');

  await step('3. worker-1 wakes up and writes as if it still held the lock.');
  console.log(first.signal('SIGCONT'));
  await first.write('refused');

  await step("4. The cluster's leader is killed.");
  const leader = await poll('a leader', () => readLeader(admin));
  const killedAt = performance.now();
  cluster.kill(leader);
  console.log(`${leader} gets SIGKILL.`);
  const next = await poll('a new leader', () => readLeader(admin));
  console.log(`After ${since(killedAt)}, ${next} is the leader.`);
  const lock = await poll('the lock', () => readLock(admin));
  if (lock.token !== token) throw new Error(`the lock now has token ${lock.token}, not ${token}`);
  console.log(`${lock.holder} still holds the lock with token ${lock.token}.`);
  await showLock();
  await second.write('accepted');
  await second.do('release');

  await step(`5. ${FILE} has no late write:`);
  console.log(readFileSync(join(directory, FILE), 'utf8'));
  console.log(
    'A lock alone cannot stop a paused holder. Its token can: see docs/guides/fencing.md.',
  );
  console.log('To try your own clients, run the demo without --tour.');
}

const since = (startedAt: number): string => formatMs(performance.now() - startedAt);

async function step(title: string): Promise<void> {
  if (process.stdout.isTTY) await sleep(READING_MS);
  console.log(`\n${styleText('bold', title)}`);
}

const readLock = async (admin: readonly string[]): Promise<LockRow | undefined> =>
  (await askLocks(admin)).locks.find(({ name }) => name === LOCK);

/** The read is linearizable, so a leader that has died is never the answer. */
const readLeader = async (admin: readonly string[]): Promise<string | undefined> =>
  (await askMembers(admin)).members.find(({ role }) => role === 'leader')?.name;

async function poll<T>(what: string, read: () => Promise<T | undefined>): Promise<T> {
  const endMs = performance.now() + WAIT_MS_MAX;
  for (; performance.now() < endMs; await sleep(100)) {
    const value = await read().catch(() => undefined);
    if (value !== undefined) return value;
  }
  throw new Error(`waited ${formatMs(WAIT_MS_MAX)} for ${what}`);
}

class Worker {
  readonly #name: string;
  readonly #process: ChildProcess;
  readonly #ended: Promise<undefined>;

  constructor(name: string, ttlMs: number, { redisPorts }: TourCluster, directory: string) {
    const addresses = redisPorts.map((port) => ({ host: '127.0.0.1', port, secure: false }));
    const password = process.env.LOCKSTEP_REDIS_PASSWORD ?? '';
    const options = { addresses, ttlMs, waitMs: 0, password, database: 0 };
    const plan: WorkerPlan = { name, lock: LOCK, options, directory, file: FILE };
    const script = fileURLToPath(new URL('./tour-worker.js', import.meta.url));
    this.#name = name;
    this.#process = fork(script, [JSON.stringify(plan)]);
    this.#ended = new Promise((resolve) =>
      this.#process.on('exit', () => resolve(undefined)).on('error', () => resolve(undefined)),
    );
    // A frozen worker would not notice that the demo has ended.
    process.on('exit', () => this.#process.kill('SIGKILL'));
  }

  async do(order: WorkerOrder): Promise<WorkerReport> {
    const reported = new Promise<WorkerReport>((resolve) => this.#process.once('message', resolve));
    this.#process.send(order);
    const report = await unlessStalled(
      Promise.race([reported, this.#ended]),
      `${this.#name} does not answer`,
    );
    if (report === undefined) throw new Error(`${this.#name} ended unexpectedly`);
    return report;
  }

  async write(expected: 'accepted' | 'refused'): Promise<void> {
    const { token, refusal } = await this.do('write');
    const outcome =
      refusal === undefined
        ? styleText('green', 'accepted')
        : `${styleText('red', 'refused')}: ${refusal}`;
    console.log(`${this.#name} writes with token ${token}: ${outcome}.`);
    if ((refusal === undefined) !== (expected === 'accepted')) {
      throw new Error(`that write should have been ${expected}`);
    }
  }

  /** Sends the signal, and returns the equivalent shell command. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): string {
    this.#process.kill(signal);
    return `$ kill -${signal.slice(3)} ${this.#process.pid}`;
  }
}
