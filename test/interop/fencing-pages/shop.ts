// The cluster and the fenced table that the programs expect.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import pg from 'pg';
import { afterAll, beforeAll, type TestContext } from 'vitest';
import { lockstep } from '../../../apps/lockstep/test/run-command.ts';
import { Cluster } from '../../support/cluster.ts';
import { manualPath, readManual } from '../../support/manual.ts';
import { freePorts } from '../../support/ports.ts';
import { type PostgresqlOnTcp, startPostgresqlOnTcp } from '../../support/postgresql.ts';
import { listedLock } from './observer.ts';
import { Seller } from './seller.ts';

/** Of the three members of `lockstep demo`. */
const DEMO_PORTS = {
  redis: [6379, 26379, 36379],
  etcd: [2379, 22379, 32379],
  zookeeper: [2181, 22181, 32181],
  consul: [8500, 28500, 38500],
};

export const guide = (name: string): string => readManual(`docs/guides/${name}.md`);

export function useShops() {
  const page = guide('locks');
  const moved = new Map<number, number>();
  let database: PostgresqlOnTcp;
  let fenceSql: string;
  let shops = 0;
  const stage = {
    cluster: undefined as unknown as Cluster,
    directory: '',
    save,
    saveExamples,
    open,
  };

  beforeAll(async () => {
    const consul = await freePorts(3);
    stage.cluster = await Cluster.start(3, [], {
      env: (name) => ({ LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consul[Number(name[1]) - 1]}` }),
    });
    database = await startPostgresqlOnTcp();
    stage.directory = join(stage.cluster.directory, 'shop');
    for (const [at, { ports }] of stage.cluster.members.entries()) {
      moved.set(DEMO_PORTS.consul[at]!, consul[at]!);
      for (const one of ['redis', 'etcd', 'zookeeper'] as const)
        moved.set(DEMO_PORTS[one][at]!, ports[one]);
    }
    fenceSql = (await lockstep(.../^lockstep (fence .*?) \|/m.exec(page)![1]!.split(' '))).out;
  });
  afterAll(() => Promise.all([stage.cluster?.stop(), database?.stop()]));

  /** Writes a program with this cluster's ports. */
  function save(name: string, text: string): void {
    const own = text.replace(/\b\d{4,5}\b/g, (port) => String(moved.get(Number(port)) ?? port));
    if (own === text && !/^(stock|lock)/i.test(name))
      throw new Error(`${name} names no known port`);
    mkdirSync(dirname(join(stage.directory, name)), { recursive: true });
    writeFileSync(join(stage.directory, name), own);
  }

  function saveExamples(path: string): void {
    const folder = manualPath(`examples/${path}`);
    for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
      if (/\.(py|go|java)$/.test(name)) save(name, readFileSync(join(folder, name), 'utf8'));
    }
  }

  async function open(protocol: string, onTestFinished: TestContext['onTestFinished']) {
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
    const start = (command: string[]): Seller => {
      const env = { PATH: `${stage.directory}:${process.env.PATH}`, DATABASE_URL: url };
      const seller = new Seller(command, stage.directory, env);
      onTestFinished(() => seller.kill());
      return seller;
    };
    return { books, start, ...listedLock(stage.cluster.members[0]!.ports, protocol) };
  }

  return stage;
}
