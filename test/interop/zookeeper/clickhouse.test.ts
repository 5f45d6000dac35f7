// @module-tag search

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Cluster } from '../../support/cluster.ts';
import { freePorts } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { until } from '../../support/until.ts';
import { Witness } from './witness.ts';

const SERVER = join(TOOLS, 'clickhouse/usr/sbin/clickhouse-server');
const STACK_LINES = /^\d+\. .*\n/gm;
const BLOCKS = 10;
const ROWS_PER_BLOCK = 100;

/** A ClickHouse server, asked over HTTP, that knows one member alone or all of them. */
class Server {
  readonly #url: string;
  readonly #directory = mkdtempSync(join(tmpdir(), 'clickhouse-'));
  readonly #child: ChildProcess;
  readonly #gone: Promise<unknown>;
  #output = '';

  constructor([port, peerPort, nativePort]: readonly number[], members: readonly string[]) {
    this.#url = `http://127.0.0.1:${port}/`;
    const nodes = members.map(
      (address) => `<node><host>127.0.0.1</host><port>${address.split(':')[1]}</port></node>`,
    );
    const file = join(this.#directory, 'config.xml');
    writeFileSync(
      file,
      `<yandex>
        <logger><level>warning</level><console>1</console></logger>
        <path>${this.#directory}/</path>
        <timezone>UTC</timezone>
        <listen_host>127.0.0.1</listen_host>
        <http_port>${port}</http_port>
        <tcp_port>${nativePort}</tcp_port>
        <interserver_http_host>127.0.0.1</interserver_http_host>
        <interserver_http_port>${peerPort}</interserver_http_port>
        <mark_cache_size>16777216</mark_cache_size>
        <zookeeper>${nodes.join('')}<session_timeout_ms>10000</session_timeout_ms></zookeeper>
        <merge_tree>
          <zookeeper_session_expiration_check_period>1</zookeeper_session_expiration_check_period>
        </merge_tree>
        <profiles><default/></profiles>
        <quotas><default/></quotas>
        <users><default>
          <password/><profile>default</profile><quota>default</quota>
          <networks><ip>127.0.0.1</ip></networks>
        </default></users>
      </yandex>`,
    );
    this.#child = spawnTied(SERVER, [`--config-file=${file}`], { cwd: this.#directory });
    this.#gone = once(this.#child, 'close');
    for (const stream of [this.#child.stdout!, this.#child.stderr!]) {
      stream.on('data', (bytes: Buffer) => {
        this.#output = (this.#output + bytes).replaceAll(STACK_LINES, '').slice(-3000);
      });
    }
  }

  /** Asks until that is the answer: a table is read-only from a lost connection to a new session. */
  async answers(sql: string, wanted = ''): Promise<void> {
    let said = '';
    const isAnswered = async (): Promise<boolean> => {
      const answer = fetch(this.#url, { method: 'POST', body: sql });
      said = await answer.then((one) => one.text()).catch(String);
      return said.trim() === wanted;
    };
    await until(isAnswered, 120_000, () => `${sql}: ${said}\n${this.#output}`);
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#gone;
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

describe.runIf(isLong && (existsSync(SERVER) || process.env.CI !== undefined))('ClickHouse', () => {
  const witness = new Witness();
  const servers: Server[] = [];
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await witness.startCluster();
  });
  afterAll(async () => {
    await Promise.all(servers.map((server) => server.stop()));
    witness.close();
    await cluster?.stop();
  });

  const insert = (block: number, at: number) =>
    servers[at % 2]!.answers(
      `INSERT INTO orders SELECT number + ${block * ROWS_PER_BLOCK} FROM numbers(${ROWS_PER_BLOCK})`,
    );

  it('has each row once on both replicas when the leader here is killed', async () => {
    const leader = await cluster.leader();
    // The first is certain to lose its connection, and with it its session: it never reattaches.
    const alone = [witness.addresses[cluster.members.indexOf(leader)]!];
    const ports = await freePorts(6);
    servers.push(new Server(ports, alone), new Server(ports.slice(3), witness.addresses));
    for (const [at, server] of servers.entries()) {
      const engine = `ReplicatedMergeTree('/orders', 'r${at}')`;
      await server.answers(`CREATE TABLE orders (n UInt64) ENGINE = ${engine} ORDER BY n`);
    }
    for (let block = 0; block < BLOCKS; block++) {
      const isHalf = block === BLOCKS / 2;
      const killed =
        isHalf &&
        leader
          .stop('SIGKILL')
          .then(() => cluster.leader())
          .then(() => leader.start());
      await Promise.all([insert(block, block), killed]);
    }
    // The other replica knows each block by its hash in the tree.
    for (let block = 0; block < BLOCKS; block++) await insert(block, block + 1);
    const rows = BLOCKS * ROWS_PER_BLOCK;
    for (const [at, server] of servers.entries()) {
      await server.answers('SELECT uniqExact(n) FROM orders', `${rows}`);
      // A part whose commit got no answer is kept for minutes, whether or not the tree has it.
      const committed = `SELECT name FROM system.zookeeper WHERE path = '/orders/replicas/r${at}/parts'`;
      const parts = `system.parts WHERE active AND name IN (${committed})`;
      await server.answers(`SELECT sum(rows) FROM ${parts}`, `${rows}`);
      await server.answers('SELECT active_replicas, is_readonly FROM system.replicas', '2\t0');
    }
    await witness.judge('ClickHouse');
    witness.transcript.show(
      'ClickHouse',
      {
        'active replica': [/is_active/, /is_active ephemeral/],
        election: [/leader_election/, /ephemeral sequential/],
        insert: [/\/blocks\//, /Multi .*\/log\/log- sequential/, /← -110/],
      },
      20,
    );
    expect(new Set(await cluster.stateHashes()).size).toBe(1);
  }, 600_000);
});
