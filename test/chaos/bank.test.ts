// @module-tag release

// Instances of examples/bank make random transfers while members and instances fail. A transfer
// writes balances that it read in an earlier transaction, so an unfenced overlap would lose money.
import type { ChildProcess } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Wire } from '../../packages/client/test/harness.ts';
import { connect, postgresql } from '../../packages/fencing/examples/postgresql.ts';
import { FaultyCluster } from '../support/faulty-cluster.ts';
import { freePort } from '../support/ports.ts';
import { spawnTied } from '../support/processes.ts';
import { rounds } from '../support/rounds.ts';
import { ROOT } from '../support/tarballs.ts';
import { pass, until } from '../support/until.ts';
import { fenceSql } from '../system/fence/apply.ts';

const [WORKERS, TRANSFERS, FAULTS] = [rounds(3, 8), rounds(120, 10_000), rounds(5, 10)];
/** The client's default. On a very busy machine, a few seconds are too short for one transfer. */
const TTL_MS = 15_000;
/** A transfer that takes this long counts as a deadlock. */
const STUCK_MS = 180_000;
const BANK = join(ROOT, 'examples/bank');

interface Worker {
  readonly port: number;
  readonly wires: readonly Wire[];
  child?: ChildProcess;
}

async function start(worker: Worker, database: string): Promise<void> {
  const env = {
    ...process.env,
    DATABASE_URL: `postgresql://postgres@/postgres?host=${database}`,
    ENDPOINTS: worker.wires.map(({ address }) => address).join(),
    PORT: String(worker.port),
  };
  const child = spawnTied(process.execPath, [join(BANK, 'main.js')], { env });
  worker.child = child;
  let output = '';
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.on('data', (chunk) => {
      output += chunk;
    });
  }
  await until(
    () => output.includes('listening'),
    STUCK_MS,
    () => output,
  );
}

/** Repeats a transfer until it is confirmed, and counts the answers by kind. */
async function send({ port }: Worker, transfer: object, answers: Record<string, number>) {
  const signal = AbortSignal.timeout(STUCK_MS);
  const request = { method: 'POST', body: JSON.stringify(transfer), signal };
  for (;;) {
    const answer = await fetch(`http://127.0.0.1:${port}`, request)
      .then((response) => response.text())
      .catch(() => 'no answer');
    const kind = answer.replace(/ \(.*?\)|\d+/g, '').slice(0, 80);
    answers[kind] = (answers[kind] ?? 0) + 1;
    if (answer.endsWith('paid')) return;
    if (signal.aborted) throw new Error(`${request.body} is stuck: ${JSON.stringify(answers)}`);
    await pass(200);
  }
}

it.runIf(existsSync('/usr/lib/postgresql') || process.env.CI)(
  `${WORKERS} workers make each of ${TRANSFERS} transfers once`,
  { timeout: rounds(600_000, 3_600_000) },
  async () => {
    const database = (await postgresql.start(true, ''))!;
    const { client: db } = await connect(database.address);
    onTestFinished(() => db.end().then(database.stop));
    await db.query(readFileSync(join(BANK, 'schema.sql'), 'utf8'));
    await db.query(await fenceSql('postgresql', '--table=accounts', '--resource=account:{id}'));
    const faulty = await FaultyCluster.start();
    const { cluster } = faulty;
    onTestFinished(() => faulty.stop());
    const workers: Worker[] = [];
    for (let n = 0; n < WORKERS; n++) {
      const ports = [0, 1, 2].map((i) => cluster.members[(n + i) % 3]!.ports.etcd);
      const wires = await Promise.all(ports.map((port) => Wire.to(port)));
      const worker: Worker = { port: await freePort(), wires };
      onTestFinished(() => {
        worker.child?.kill('SIGKILL');
        for (const wire of wires) wire.close();
      });
      workers.push(worker);
    }
    await Promise.all(workers.map((worker) => start(worker, database.address)));

    const faults: ((worker: Worker) => Promise<void>)[] = [
      async function killLeader() {
        const leader = await cluster.leader();
        await leader.stop('SIGKILL');
        leader.start();
      },
      async function pauseWorker({ child }) {
        child!.kill('SIGSTOP');
        await pass(TTL_MS + 1500);
        child!.kill('SIGCONT');
      },
      async function cutLeader() {
        await faulty.inject('delay', await cluster.leader());
        await pass(5000);
        await faulty.heal();
      },
      async function stopWorker(worker) {
        expect(worker.child!.kill('SIGTERM')).toBe(true);
        expect(await once(worker.child!, 'exit')).toEqual([0, null]);
        await start(worker, database.address);
      },
      async function cutWorker({ wires }) {
        for (const wire of wires) wire.state = 'cut';
        await pass(TTL_MS + 1500);
        for (const wire of wires) wire.reset();
      },
    ];
    const expected = Array<number>(10).fill(10_000);
    const answers: Record<string, number> = {};
    let begun = 0;
    async function work(worker: Worker, upTo: number) {
      while (begun < upTo) {
        const [from, amount] = [randomInt(10), randomInt(1, 20)];
        const to = (from + randomInt(1, 10)) % 10;
        await send(worker, { id: `t${begun++}`, from: from + 1, to: to + 1, amount }, answers);
        expected[from]! -= amount;
        expected[to]! += amount;
      }
    }
    // Each fault has its share of the transfers, so that it hits running ones at any speed.
    for (let n = 0; n < FAULTS; n++) {
      const [due, upTo] = [begun + 2 * WORKERS, ((n + 1) * TRANSFERS) / FAULTS];
      const fault = until(() => begun >= due, 2 * STUCK_MS).then(() =>
        faults[n % faults.length]!(workers[randomInt(WORKERS)]!),
      );
      await Promise.all([fault, ...workers.map((worker) => work(worker, upTo))]);
      await cluster.allHealthy();
    }

    console.log(answers);
    const column = async (text: string) => (await db.query({ text, rowMode: 'array' })).rows.flat();
    expect(await column('SELECT balance FROM accounts ORDER BY id')).toEqual(expected);
    expect(await column('SELECT count(*)::int FROM transfers')).toEqual([TRANSFERS]);
    expect(await column('SELECT DISTINCT total FROM audits')).toEqual([100_000]);
    const leaders = await column('SELECT token::int FROM audits ORDER BY at');
    expect(leaders).toEqual(leaders.toSorted((a, b) => a - b));
    expect(Object.keys(answers).join()).not.toContain('deadlock');
  },
);
