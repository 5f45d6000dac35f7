// Runs the programs of docs/guides/fencing-LANGUAGE.md as they are printed, but for their ports.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import pg from 'pg';
import { afterAll, beforeAll, describe, it, type TestContext } from 'vitest';
import { lockstep } from '../../../apps/lockstep/test/run-command.ts';
import { Cluster } from '../../support/cluster.ts';
import { freePorts } from '../../support/ports.ts';
import { type PostgresqlOnTcp, startPostgresqlOnTcp } from '../../support/postgresql.ts';
import { spawnTied } from '../../support/processes.ts';
import { isLong } from '../../support/rounds.ts';
import { pass, until } from '../../support/until.ts';
import { LANGUAGES, PROTOCOLS, type Protocol } from './languages.ts';
import { etcdKey, listedLock } from './observer.ts';

/** Of the three members of `lockstep demo`. */
const DEMO_PORTS: Record<Protocol, number[]> = {
  redis: [6379, 26379, 36379],
  etcd: [2379, 22379, 32379],
  zookeeper: [2181, 22181, 32181],
  consul: [8500, 28500, 38500],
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
    const consul = await freePorts(3);
    cluster = await Cluster.start(3, [], {
      env: (name) => ({ LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consul[Number(name[1]) - 1]}` }),
    });
    database = await startPostgresqlOnTcp();
    directory = join(cluster.directory, 'shop');
    const ports = cluster.members.map((one, at) => ({ ...one.ports, consul: consul[at] }));
    const blocks = page.matchAll(
      new RegExp(`\`\`\`${language.name}\n(\\S+ (.*)\n[^]*?)\`\`\``, 'g'),
    );
    for (const [, text, name] of blocks) {
      const moved = text!.replace(/\b\d{4,5}\b/g, (number) => {
        const protocol = PROTOCOLS.find((one) => DEMO_PORTS[one].includes(Number(number)));
        if (protocol === undefined) return number;
        return String(ports[DEMO_PORTS[protocol].indexOf(Number(number))]![protocol]);
      });
      if (moved === text && !/^stock/i.test(name!)) throw new Error(`${name} names no known port`);
      mkdirSync(dirname(join(directory, name!)), { recursive: true });
      writeFileSync(join(directory, name!), moved);
    }
    await language.build(directory);
    fenceSql = (await lockstep(.../^lockstep (fence .*?) \|/m.exec(page)![1]!.split(' '))).out;
  });
  afterAll(() => Promise.all([cluster?.stop(), database?.stop()]));

  let shops = 0;
  async function openShop(protocol: Protocol, onTestFinished: TestContext['onTestFinished']) {
    const name = `shop${shops++}`;
    const address = `postgresql://127.0.0.1:${database.port}`;
    const admin = new pg.Client(`${address}/postgres?user=postgres`);
    await admin.connect();
    await admin.query(`CREATE DATABASE ${name} TEMPLATE template0 ENCODING 'UTF8'`);
    await admin.end();
    const url = `${address}/${name}?user=postgres`;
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
    return { books, heldTokens, release, start };
  }

  it.concurrent.for(PROTOCOLS)('%s', async (protocol, { expect, onTestFinished }) => {
    const { books, heldTokens, release, start } = await openShop(protocol, onTestFinished);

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

  it('holders and waiters outlast a stop and a kill of each member', async (context) => {
    const { expect, onTestFinished } = context;
    let ready = 0;
    let isOver = false;
    async function trade(protocol: Protocol) {
      const { books, heldTokens, start } = await openShop(protocol, onTestFinished);
      const holder = start();
      const token = await holder.holds().finally(() => ready++);
      const waiter = start();
      let sales = 0;
      for (; !isOver; sales++) {
        expect(await holder.sell(), holder.output).toBe(true);
        await pass(500);
      }
      expect([await books(), await heldTokens(), waiter.prompts]).toEqual([
        1000 - sales,
        [token],
        [],
      ]);
      holder.child.stdin!.end();
      expect(await waiter.holds()).toBeGreaterThan(token);
      expect(await waiter.sell(), waiter.output).toBe(true);
    }
    const failures = PROTOCOLS.map((one) => trade(one).catch((error) => `${one}: ${error}`));
    await until(() => ready === PROTOCOLS.length, 120_000);
    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      for (const member of cluster.members) {
        await member.stop(signal);
        // The first member stays away for longer than a lease, so waiting for it does not help.
        await pass(member === cluster.members[0] ? leaseMs('consul') + 2000 : 3000);
        member.start();
        await cluster.allHealthy();
      }
    }
    isOver = true;
    expect((await Promise.all(failures)).filter(Boolean)).toEqual([]);
  });
});
