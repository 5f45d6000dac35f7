// @module-tag search

import type { ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { spawnTied } from '../support/processes.ts';
import { isLong } from '../support/rounds.ts';
import { until } from '../support/until.ts';

/** BullMQ, unchanged: a queue and workers as processes at the members of a cluster. Takes half a
 * minute, mostly for locks that expire: part of the long run. */

const PROGRAM = fileURLToPath(new URL('./redis/locks/bullmq.mjs', import.meta.url));
const WITHIN_MS = 120_000;
/** Long enough for a busy machine to renew it in time, half-way. */
const LOCK_MS = 8_000;
const DELAY_MS = 300;
const JOBS = 60;

describe.runIf(isLong)('BullMQ', () => {
  const parties: Party[] = [];
  let cluster: Cluster;
  let leader: Member;
  let followers: Member[];
  let queue: Party;

  beforeAll(async () => {
    cluster = await Cluster.start();
    leader = await cluster.leader();
    followers = cluster.members.filter((member) => member !== leader);
    queue = await join('queue', followers[0]!);
  });

  afterAll(async () => {
    for (const party of parties) party.kill();
    await cluster.stop();
  });

  async function join(role: string, member: Member): Promise<Party> {
    const party = new Party([role, `127.0.0.1:${member.ports.redis}`, String(LOCK_MS)]);
    parties.push(party);
    await party.heard(/^ready$/);
    return party;
  }

  it("renews a job's lock, and gives the job to another when its worker was killed", async () => {
    const first = await join('worker', leader);
    queue.say('add held stay');
    await first.heard(/^start held /);
    const second = await join('worker', followers[1]!);
    const client = new Redis(followers[0]!.ports.redis);
    const token = () => client.call('FENCE', 'bull:jobs:held:lock');
    const granted = await token();
    expect(Number(granted)).toBeGreaterThan(1);
    let left = Number.POSITIVE_INFINITY;
    await until(async () => {
      const before = left;
      left = await client.pttl('bull:jobs:held:lock');
      return left > before;
    }, WITHIN_MS);
    expect(await token()).toBe(granted);
    client.disconnect();
    const killedAt = Date.now();
    first.kill();
    await queue.heard(/^completed held$/);
    await second.heard(/^end held /);
    expect(second.runs('held')[0]![0]).toBeGreaterThan(killedAt);
    expect(queue.told('stalled held')).toHaveLength(1);
  });

  it('runs delayed, repeated and failing jobs', async () => {
    const worker = parties.at(-1)!;
    const addedAt = Date.now();
    queue.say(`add later work {"delay":${DELAY_MS}}`);
    queue.say('add stubborn fail {"attempts":3}');
    queue.say(`repeat tick ${DELAY_MS} 3`);
    await queue.heard(/^completed later$/);
    await queue.heard(/^completed stubborn$/);
    await until(() => queue.told('completed repeat:tick').length === 3, WITHIN_MS);
    for (const name of ['later', 'stubborn']) await worker.heard(new RegExp(`^end ${name} `));
    expect(worker.runs('later')[0]![0]).toBeGreaterThanOrEqual(addedAt + DELAY_MS);
    expect(worker.told('start stubborn')).toHaveLength(3);
  });

  it('loses no job and runs none twice at a time when the leader is killed', async () => {
    const workers = [parties.at(-1)!, await join('worker', followers[0]!)];
    const names = Array.from({ length: JOBS }, (_, i) => `job-${i}-`);
    for (const name of names) queue.say(`add ${name} work`);
    await until(() => queue.told('completed job-').length > JOBS / 6, WITHIN_MS);
    await leader.stop('SIGKILL');
    for (const name of names) await queue.heard(new RegExp(`^completed ${name}$`));
    const runsOf = (name: string) => workers.flatMap((worker) => worker.runs(name));
    await until(
      () => names.every((name) => runsOf(name).some(([, to]) => to < Infinity)),
      WITHIN_MS,
    );
    for (const name of names) {
      const runs = runsOf(name).sort((a, b) => a[0] - b[0]);
      runs.reduce((before, run) => {
        expect(run[0]).toBeGreaterThanOrEqual(before[1]);
        return run;
      });
    }
  });
});

/** A process of BullMQ, and what it has told. */
class Party {
  readonly #process: ChildProcess;
  readonly #lines: string[] = [];

  constructor(words: readonly string[]) {
    const stdio = ['pipe', 'pipe', 'inherit'] as const;
    this.#process = spawnTied(process.execPath, [PROGRAM, ...words], { stdio: [...stdio] });
    createInterface({ input: this.#process.stdout! }).on('line', (line) => this.#lines.push(line));
  }

  say(line: string): void {
    this.#process.stdin!.write(`${line}\n`);
  }

  /** Waits until it has told a line. */
  heard(pattern: RegExp): Promise<void> {
    const isThere = () => this.#lines.some((line) => pattern.test(line));
    return until(isThere, WITHIN_MS, () => `${pattern} in ${this.#lines.join('\n')}`);
  }

  /** The words of all lines that begin so. */
  told(start: string): string[][] {
    return this.#lines.filter((line) => line.startsWith(start)).map((line) => line.split(' '));
  }

  /** When it began and ended to run a job, each time; Infinity while it runs. */
  runs(name: string): (readonly [from: number, to: number])[] {
    const ends = this.told(`end ${name} `);
    return this.told(`start ${name} `).map((words, i) => {
      return [Number(words[2]), Number(ends[i]?.[2] ?? Infinity)];
    });
  }

  /** Ends it at once, as a crash would. */
  kill(): void {
    this.#process.kill('SIGKILL');
  }
}
