// Runs the programs of docs/guides/fencing-LANGUAGE.md as they are printed, but for their ports.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import pg from 'pg';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { lockstep } from '../../../apps/lockstep/test/run-command.ts';
import { Cluster } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { type PostgresqlOnTcp, startPostgresqlOnTcp } from '../../support/postgresql.ts';
import { spawnTied } from '../../support/processes.ts';
import { isLong } from '../../support/rounds.ts';
import { pass, until } from '../../support/until.ts';
import { LANGUAGES, PROTOCOLS, type Protocol } from './languages.ts';
import { etcdKey, listedLock } from './observer.ts';

const DEFAULT_PORTS: Record<Protocol, number> = {
  redis: 6379,
  etcd: 2379,
  zookeeper: 2181,
  consul: 8500,
};
/** The pages ask for 10 seconds, which Consul doubles. */
const leaseMs = (protocol: Protocol): number => (protocol === 'consul' ? 20_000 : 10_000);

/** One run of a page's program. */
class Seller {
  readonly child: ChildProcess;
  output = '';
  exitCode: number | null | undefined;

  constructor(command: string[], cwd: string, env: NodeJS.ProcessEnv) {
    this.child = spawnTied(command[0]!, command.slice(1), { cwd, env });
    for (const stream of [this.child.stdout!, this.child.stderr!]) {
      stream.on('data', (bytes: Buffer) => {
        this.output += bytes;
      });
    }
    // The program may end before it reads a line.
    this.child.stdin!.on('error', () => undefined);
    this.child.once('close', (code) => {
      this.exitCode = code;
    });
  }

  /** The token of each prompt so far. */
  get prompts(): number[] {
    return [...this.output.matchAll(/^Holding token (\d+)\./gm)].map(([, token]) => Number(token));
  }

  until(condition: () => boolean): Promise<void> {
    return until(condition, 90_000, () => this.output);
  }

  async holds(): Promise<number> {
    await this.until(() => this.prompts.length > 0 || this.exitCode !== undefined);
    if (this.exitCode !== undefined) throw new Error(this.output);
    return this.prompts[0]!;
  }

  /** Returns whether the program goes on. If so, it has checked its lock and waits for input. */
  async sell(): Promise<boolean> {
    const before = this.prompts.length;
    this.child.stdin!.write('\n');
    await this.until(() => this.prompts.length > before || this.exitCode !== undefined);
    return this.exitCode === undefined;
  }

  /** A library may learn of a loss in the background, a few sales later. */
  async sellUntilItStops(): Promise<void> {
    await until(
      async () => !(await this.sell()),
      60_000,
      () => this.output.slice(-1000),
    );
  }

  async kill(): Promise<void> {
    if (this.exitCode !== undefined) return;
    this.child.kill('SIGKILL');
    await once(this.child, 'close');
  }
}

describe.runIf(isLong).each(LANGUAGES)('the page for $name', (language) => {
  const page = readFileSync(
    new URL(`../../../docs/guides/fencing-${language.name}.md`, import.meta.url),
    'utf8',
  );
  let cluster: Cluster;
  let database: PostgresqlOnTcp;
  let directory: string;
  let fenceSql: string;

  beforeAll(async () => {
    const consul = await freePort();
    cluster = await Cluster.start(1, ['--listen-consul', `127.0.0.1:${consul}`]);
    database = await startPostgresqlOnTcp();
    directory = join(cluster.directory, 'shop');
    const ports = { ...cluster.members[0]!.ports, consul };
    const blocks = page.matchAll(
      new RegExp(`\`\`\`${language.name}\n(\\S+ (.*)\n[^]*?)\`\`\``, 'g'),
    );
    for (const [, text, name] of blocks) {
      const moved = text!.replace(/\b\d{4}\b/g, (number) => {
        const protocol = PROTOCOLS.find((one) => DEFAULT_PORTS[one] === Number(number));
        return protocol === undefined ? number : String(ports[protocol]);
      });
      if (moved === text && !/^stock/i.test(name!)) throw new Error(`${name} names no known port`);
      mkdirSync(dirname(join(directory, name!)), { recursive: true });
      writeFileSync(join(directory, name!), moved);
    }
    await language.build(directory);
    fenceSql = (await lockstep(.../^lockstep (fence .*?) \|/m.exec(page)![1]!.split(' '))).out;
  });
  afterAll(() => Promise.all([cluster?.stop(), database?.stop()]));

  it.concurrent.for(PROTOCOLS)('%s', async (protocol, { expect, onTestFinished }) => {
    const address = `postgresql://127.0.0.1:${database.port}`;
    const admin = new pg.Client(`${address}/postgres?user=postgres`);
    await admin.connect();
    await admin.query(`CREATE DATABASE ${protocol} TEMPLATE template0 ENCODING 'UTF8'`);
    await admin.end();
    const url = `${address}/${protocol}?user=postgres`;
    const db = new pg.Client(url);
    await db.connect();
    onTestFinished(() => db.end());
    await db.query(/ -c '(CREATE TABLE .*)'/.exec(page)![1]!);
    await db.query(fenceSql);
    const books = async (): Promise<number> => (await db.query('TABLE stock')).rows[0].books;

    const { ports } = cluster.members[0]!;
    const { heldTokens, release } =
      language.name === 'python' && protocol === 'etcd'
        ? etcdKey(ports, '/locks/stock')
        : listedLock(ports, protocol);
    const start = (): Seller => {
      const env = { PATH: process.env.PATH, DATABASE_URL: url, JDBC_URL: `jdbc:${url}` };
      const seller = new Seller(language.command(protocol), directory, env);
      onTestFinished(() => seller.kill());
      return seller;
    };

    // A working holder keeps the lock for longer than one lease, while another program waits.
    const first = start();
    const token = await first.holds();
    expect(await heldTokens()).toEqual([token]);
    const second = start();
    const sales = leaseMs(protocol) / 500 + 4;
    for (let i = 0; i < sales; i++) {
      await pass(500);
      expect(await first.sell(), first.output).toBe(true);
    }
    expect([await books(), second.prompts]).toEqual([1000 - sales, []]);

    // It is paused between its check and its write, and is replaced. The database refuses it.
    first.child.kill('SIGSTOP');
    expect(await second.holds()).toBeGreaterThan(token);
    expect(await heldTokens()).toEqual(second.prompts);
    expect(await second.sell(), second.output).toBe(true);
    first.child.kill('SIGCONT');
    expect(await first.sell()).toBe(false);
    expect(first.output).toMatch(/refused: a newer holder has written/i);
    expect([first.exitCode, await books()]).toEqual([1, 1000 - sales - 1]);
    expect(await heldTokens()).toEqual([second.prompts[0]]);

    // Without a successor the database has nothing to refuse, so the program itself must notice.
    second.child.kill('SIGSTOP');
    await until(async () => (await heldTokens()).length === 0, 90_000);
    second.child.kill('SIGCONT');
    await second.sellUntilItStops();
    expect(second.output).toMatch(/lost the lock/i);

    // It also notices an administrator's release, which leaves its lease alive.
    const third = start();
    await third.holds();
    await release();
    await third.sellUntilItStops();
    expect(third.output).toMatch(/lost the lock/i);

    // At the end of its input, it releases the lock.
    const last = start();
    await last.holds();
    last.child.stdin!.end();
    await last.until(() => last.exitCode !== undefined);
    expect([last.exitCode, await heldTokens()], last.output).toEqual([0, []]);
  });
});
