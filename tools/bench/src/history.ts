// Queries a member with a large lock history while a client takes locks.
// Usage: npm run bench -- history [--holds N]
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { History } from '../../../packages/admin/src/api.ts';
import { BLANK, directoryFiles, Journal, Kind } from '../../../packages/journal/src/index.ts';
import { MAIN } from '../../../test/support/cluster.ts';
import { RawClient } from '../../../test/support/redis.ts';
import { until } from '../../../test/support/until.ts';
import { printRuntime } from './runtime.ts';

const PORTS = { peer: 24_410, redis: 24_411, admin: 24_412 };
const [ANSWER_MS_MAX, DELAY_MS_MAX] = [1000, 50];
const DAY_MS = 86_400_000;

const { values } = parseArgs({ options: { holds: { type: 'string', default: '5000000' } } });
const holds = Number(values.holds);
if (!Number.isInteger(holds / 1000) || holds < 1000) {
  console.error('bench: --holds takes a multiple of 1000');
  process.exit(2);
}

printRuntime();
const cwd = mkdtempSync(join(tmpdir(), 'lockstep-bench-'));
let member: ChildProcess;
process.once('exit', () => {
  member?.kill('SIGKILL');
  rmSync(cwd, { recursive: true, force: true, maxRetries: 5 });
});
const admin = `127.0.0.1:${PORTS.admin}`;
const lockstep = (...words: string[]): unknown =>
  execFileSync(process.execPath, [MAIN, ...words], { cwd });
const cpu = async (): Promise<{ sliceMs: number; cpuMs: number }> => {
  member.send('report');
  return (await once(member, 'message'))[0];
};

async function start(data: string): Promise<void> {
  const words = [
    ...['--import', new URL('history-slices.js', import.meta.url).href, MAIN, 'serve'],
    ...[
      `--data-dir=${data}`,
      '--name=n1',
      '--log-level=error',
      '--count-from-one',
      '--listen-etcd=none',
      '--listen-zookeeper=none',
    ],
    ...Object.entries(PORTS).map(([name, port]) => `--listen-${name}=127.0.0.1:${port}`),
  ];
  const begun = performance.now();
  member = spawn(process.execPath, words, { cwd, stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  await until(
    () =>
      fetch(`http://${admin}/health`).then(
        ({ ok }) => ok,
        () => false,
      ),
    120_000,
  );
  const [ms, { cpuMs }] = [performance.now() - begun, await cpu()];
  console.log(`start with the ${data} history: ${ms.toFixed(0)} ms, ${cpuMs.toFixed(0)} ms of CPU`);
}

const firstAt = Date.now() - 6 * DAY_MS;
const timeOf = (hold: number): number => Math.round(firstAt + (5 * DAY_MS * hold) / holds);
const tokenOf = (hold: number): number => 2 + 2 * hold;

/** Half of the names are unique. Each hold of `spread` is in another file, the worst case. */
function nameOf(hold: number): string {
  if (hold % (holds / 200) === 0) return 'spread';
  if (hold % 2 === 1) return `order:${hold}`;
  return hold % 4 === 0 ? 'busy' : `job:${hold % 10_000}`;
}

async function fill(folder: string): Promise<void> {
  const files = directoryFiles(folder);
  const journal = await Journal.open({
    files,
    bytesMax: 2 ** 30,
    retentionMs: Infinity,
    origin: 'bench',
  });
  journal.resume({ revision: 1, at: firstAt }, '');
  const client = ['', '', '10.0.0.5:41234\nn1\nredis\n\ndefault\n\n'];
  const record = { ...BLANK, protocol: 'redis' };
  for (let hold = 0; hold < holds; hold++) {
    record.key = nameOf(hold);
    record.owner = `worker-${hold % 1000}`;
    record.token = tokenOf(hold);
    for (const step of [0, 1]) {
      record.kind = step === 0 ? Kind.Granted : Kind.Released;
      record.details = step === 0 ? client : BLANK.details;
      record.position = record.token + step;
      record.at = timeOf(hold) + step;
      journal.append(record);
      journal.advance(record.position, record.at);
    }
    if (hold % 1000 === 999) await journal.flush();
  }
  if (journal.gaps().length > 0) throw new Error('the holds do not fit into the history');
  const bytes = readdirSync(folder).reduce(
    (sum, name) => sum + statSync(join(folder, name)).size,
    0,
  );
  console.log(`${holds} holds take ${(bytes / 2 ** 20).toFixed(0)} MiB`);
}

// A restored member accepts a history that it has not written itself.
await start('empty');
lockstep('snapshot', 'save', 'snapshot', `--admin=${admin}`);
member!.kill();
await once(member!, 'exit');
lockstep(
  'snapshot',
  'restore',
  'snapshot',
  '--data-dir=full',
  '--name=n1',
  `--initial-cluster=n1=127.0.0.1:${PORTS.peer}`,
);
await fill(join(cwd, 'full', 'history'));
await start('full');
const redis = await RawClient.open(PORTS.redis);

async function measure(work: () => Promise<unknown>) {
  let [isDone, lockMs] = [false, 0];
  await cpu();
  const locking = (async () => {
    do {
      for (const line of ['SET probe me NX PX 60000', 'DELIFEQ probe me']) {
        const sent = performance.now();
        if (!/^(\+OK|:1)/.test(await redis.call(...line.split(' '))))
          throw new Error(`${line} failed`);
        lockMs = Math.max(lockMs, performance.now() - sent);
      }
      await sleep(5);
    } while (!isDone);
  })();
  const begun = performance.now();
  await work();
  const answerMs = performance.now() - begun;
  isDone = true;
  await locking;
  return { answerMs, lockMs, ...(await cpu()) };
}

const QUERIES = {
  'name=order:1': 1,
  'name=busy': 100,
  'name=spread': 100,
  'name=absent': 0,
  [`name=spread&at=${timeOf(holds / 2)}`]: 1,
  [`token=${tokenOf(7)}`]: 1,
  [`token=${tokenOf(holds / 2) + 1}`]: 0,
  [`at=${timeOf(holds / 2)}`]: 1,
};

await measure(() => sleep(5000));
const rows = new Map([['no query, for 1 s', await measure(() => sleep(1000))]]);
for (const [query, count] of Object.entries(QUERIES)) {
  const row = await measure(async () => {
    const answer = (await (await fetch(`http://${admin}/api/history?${query}`)).json()) as History;
    if (answer.holds.length !== count)
      throw new Error(`${query}: ${answer.holds.length} holds, not ${count}`);
  });
  rows.set(query, row);
  if (row.answerMs > ANSWER_MS_MAX || row.lockMs > DELAY_MS_MAX) process.exitCode = 1;
}
console.log('| Query | Answer, ms | CPU ms | Slowest lock request, ms | Longest slice, CPU ms |');
console.log('| --- | --- | --- | --- | --- |');
for (const [query, { answerMs, cpuMs, lockMs, sliceMs }] of rows) {
  console.log(`| ${query} | ${[answerMs, cpuMs, lockMs, sliceMs].map(Math.round).join(' | ')} |`);
}
process.exit();
