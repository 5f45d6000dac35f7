// Kills QEMU while clients on the host take locks. The guest has two single-member clusters, one on
// each file system, so every cut tests both. No other member can make up for a lost write.
import { execFileSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { cpSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { bundle } from '../../scripts/bundle.js';
import { Redis, type Reply } from '../support/redis.ts';
import { pack, ROOT, run } from '../support/tarballs.ts';
import { pass, until } from '../support/until.ts';
import { ADDRESS, Guest, STEP_MS, Workspace } from './guest.ts';

const CUTS = Number(process.env.LOCKSTEP_POWER_CUTS ?? 50);
const FILE_SYSTEMS = ['ext4', 'xfs'] as const;
const PORTS = [6379, 6380] as const;
const CLIENTS = 4;
/** Each member acknowledges at least so many writes between two cuts. */
const WRITES_MIN = 50;
/** Large values make the log begin new segments, and the checkpoint write batches. */
const PADDING = ' '.repeat(32_000);

const workspace = new Workspace();
const builds = { real: '', unsynced: '' };

const serve = (directory: string, peer: number, redis: string): string[] => [
  ...['serve', '--data-dir', directory, '--listen-peer', `127.0.0.1:${peer}`],
  ...['--listen-redis', redis, '--redis-protected-mode', 'no'],
  ...['etcd', 'zookeeper', 'admin'].flatMap((name) => [`--listen-${name}`, 'none']),
];

/** For each file that syncs: its code, and the code without the sync. */
const SYNCS = [
  ['storage/dist/node-file-system.js', 'fs.constants.O_DSYNC', '0'],
  [
    'storage/dist/level-checkpoint-store.js',
    'this.#writeBatch(changes, sync)',
    'this.#writeBatch(changes, false)',
  ],
] as const;

beforeAll(async () => {
  const [tarball] = await pack(ROOT, workspace.directory);
  await run(workspace.share, 'tar', '-xf', tarball!);
  const app = join(workspace.share, 'package/dist/node_modules/lockstep');
  builds.real = join(app, 'dist/main.js');
  builds.unsynced = join(app, 'unsynced/main.js');
  cpSync(builds.real, builds.unsynced);
  const removeSyncs = (path: string, source: string): string => {
    const [, sync, none] = SYNCS.find(([file]) => path.endsWith(file)) ?? [];
    if (sync === undefined) return source;
    expect(source).toContain(sync);
    return source.replace(sync, none!);
  };
  await bundle(join(ROOT, 'apps/lockstep/dist/run.js'), join(app, 'unsynced/bundle'), removeSyncs);
  workspace.makeShareDisk();
});

/** What one member has acknowledged, and where it has contradicted that. */
class Ledger {
  readonly faults: string[] = [];
  readonly tokens = new Set<number>();
  writes = 0;
  /** Each lock's token, or null once it is released. A lock with a request in flight is absent. */
  readonly #locks = new Map<string, number | null>();
  /** The last number that each client has stored under its name. */
  readonly #numbers = new Map<string, number>();
  #highest = 0;
  #next = 0;

  /** Takes locks, releases every second one and stores values, until the connection breaks. */
  async work(redis: Redis, client: string): Promise<void> {
    const write = async (...words: string[]): Promise<Reply> => {
      const reply = await redis.call(...words);
      this.writes++;
      return reply;
    };
    try {
      for (;;) {
        const number = this.#next++;
        const lock = `lock-${number}`;
        const floor = this.#highest;
        const token = (await write('LOCK', 'ACQUIRE', lock, client, 'EX', '86400')) as number;
        expect(token).toBeTypeOf('number');
        if (this.tokens.has(token)) this.faults.push(`repeated token ${token}`);
        else if (token < floor) this.faults.push(`token ${token} came after ${floor}`);
        this.tokens.add(token);
        this.#highest = Math.max(this.#highest, token);
        if (number % 2 === 0) this.#locks.set(lock, token);
        else {
          expect(await write('LOCK', 'RELEASE', lock, client)).toBe(1);
          this.#locks.set(lock, null);
        }
        expect(await write('SET', client, number + PADDING)).toBe('OK');
        this.#numbers.set(client, number);
      }
    } catch (error) {
      if (!redis.closed) this.faults.push(String(error));
    }
  }

  /** Reads back the newest `count` locks, and all values. */
  async verify(redis: Redis, count: number): Promise<void> {
    const locks = [...this.#locks].slice(-count);
    const replies = redis.pipeline(locks.map(([lock]) => ['LOCK', 'TOKEN', lock]));
    for (const [i, [lock, token]] of locks.entries()) {
      const found = await replies[i];
      if (found !== token) this.faults.push(`lost write: ${lock} has ${found}, not ${token}`);
    }
    for (const [client, number] of this.#numbers) {
      const found = Number((await redis.call('GET', client)) ?? -1);
      if (!(found >= number)) this.faults.push(`lost write: ${client} has ${found}, not ${number}`);
    }
  }
}

function makeDisk(fileSystem: string): string {
  const disk = join(workspace.directory, `${fileSystem}.img`);
  writeFileSync(disk, '');
  truncateSync(disk, 2 ** 31);
  execFileSync(`mkfs.${fileSystem}`, ['-q', disk]);
  return disk;
}

async function startMembers(guest: Guest, main: string): Promise<void> {
  // Without periodic writeback, a missing sync is not hidden by luck.
  await guest.run('echo 0 > /proc/sys/vm/dirty_writeback_centisecs');
  for (const [i, name] of FILE_SYSTEMS.entries()) {
    const args = serve(`/mnt/${name}/data`, 2380 + i, `${ADDRESS}:${PORTS[i]}`);
    await guest.run(`mount --mkdir -t ${name} /dev/nvme0n${3 + i} /mnt/${name}
      { node ${main} ${args.join(' ')} || echo "exited with $?"; } >/run/${name}.log 2>&1 &`);
  }
  for (const name of FILE_SYSTEMS) {
    await guest.waitFor(`grep -E ' is ready: |^exited' /run/${name}.log || ! cat /run/${name}.log`);
    const log = await guest.run(`cat /run/${name}.log`);
    if (/^exited/m.test(log)) throw new Error(`the member on ${name} did not start:\n${log}`);
  }
}

/**
 * Returns a ledger for each file system. It boots once more than it cuts, to check the last cut.
 * It ends early once both ledgers have faults.
 */
async function cutPower(main: string, cuts: number): Promise<Ledger[]> {
  const disks = FILE_SYSTEMS.map(makeDisk);
  const ledgers = FILE_SYSTEMS.map(() => new Ledger());
  for (let done = 0; done <= cuts && ledgers.some(({ faults }) => faults.length === 0); done++) {
    const guest = await Guest.boot(workspace, { init: 'agent', ports: PORTS, disks });
    const clients: Promise<void>[] = [];
    try {
      await startMembers(guest, main);
      // That build is to lose the clients' writes, and not its whole data directory.
      if (main === builds.unsynced) await guest.run('sync');
      for (const [i, ledger] of ledgers.entries()) {
        // Every lock name is used once, so the last boot finds any loss. The others find it early.
        await ledger.verify(await Redis.open(guest.ports[i]!), done === cuts ? Infinity : 50);
      }
      const goals = ledgers.map(({ writes }) => writes + WRITES_MIN);
      for (const [i, ledger] of ledgers.entries()) {
        for (let n = 0; n < CLIENTS; n++) {
          clients.push(ledger.work(await Redis.open(guest.ports[i]!), `client-${n}`));
        }
      }
      const faults = (): string => ledgers.flatMap((ledger) => ledger.faults).join('\n');
      await until(() => ledgers.every(({ writes }, i) => writes >= goals[i]!), STEP_MS, faults);
      await pass(randomInt(10_000));
    } finally {
      await guest.cutPower();
      await Promise.all(clients);
    }
    const counts = ledgers.map(
      ({ writes, tokens, faults }, i) =>
        `${FILE_SYSTEMS[i]}: ${writes} writes, ${tokens.size} tokens, ${faults.length} faults`,
    );
    console.log(`after ${done} cuts, ${counts.join('; ')}`);
  }
  return ledgers;
}

it('a build that skips its syncs loses writes', async () => {
  // A member that notices the loss refuses to start.
  const faults = await cutPower(builds.unsynced, 5).then(
    (ledgers) => ledgers.flatMap((ledger) => ledger.faults),
    (error: Error) => [error.message],
  );
  expect(faults).toContainEqual(expect.stringMatching(/^lost write|log ends at .* was durable/));
});

it(`${CUTS} power cuts lose no acknowledged write and repeat no token`, {
  timeout: (CUTS + 1) * 600_000,
}, async () => {
  expect(CUTS).toBeGreaterThan(0);
  for (const { faults } of await cutPower(builds.real, CUTS)) expect(faults).toEqual([]);
});
