// @module-tag search

import type { ChildProcess } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Cluster } from '../../../support/cluster.ts';
import { freePorts } from '../../../support/ports.ts';
import { spawnTied } from '../../../support/processes.ts';
import { isLong } from '../../../support/rounds.ts';
import { TOOLS } from '../../../support/tools.ts';
import { pass, until } from '../../../support/until.ts';
import { Witness } from '../witness.ts';

const JARS = join(TOOLS, 'solr', 'lib', '*');
const isInstalled = existsSync(join(TOOLS, 'solr', 'lib'));
const PROGRAM = fileURLToPath(new URL('./SolrNode.java', import.meta.url));

interface Found {
  readonly response: { readonly numFound: number };
}

/** Of a collection with one shard. */
interface ClusterStatus {
  readonly cluster: {
    readonly collections: Readonly<
      Record<string, { shards: { shard1: { replicas: Record<string, Record<string, string>> } } }>
    >;
  };
}

/** A node of a Solr cloud that knows the others by the members' ZooKeeper ports. */
class SolrNode {
  readonly url: string;
  readonly #command: readonly string[];
  #child: ChildProcess | undefined;
  output = '';

  constructor(port: number, home: string, members: string) {
    this.url = `http://127.0.0.1:${port}/solr`;
    this.#command = ['-Xmx384m', '-cp', JARS, PROGRAM, home, String(port), members];
  }

  async start(): Promise<void> {
    const child = spawnTied('java', this.#command);
    this.#child = child;
    this.output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (bytes: Buffer) => {
        this.output = (this.output + bytes).slice(-5000);
      });
    }
    await until(
      () => /^ready$/m.test(this.output),
      300_000,
      () => this.output,
    );
  }

  async ask<T>(path: string, body?: unknown): Promise<T> {
    const headers = { 'content-type': 'application/json' };
    const given = body === undefined ? {} : { method: 'POST', headers, body: JSON.stringify(body) };
    const answer = await fetch(`${this.url}/${path}`, given);
    if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
    return (await answer.json()) as T;
  }

  /** Orders that its own copy of the collection has; undefined while it has none to show. */
  async orders(): Promise<number | undefined> {
    const path = 'orders/select?q=*:*&distrib=false';
    const found = await this.ask<Found>(path).catch(() => undefined);
    return found?.response.numFound;
  }

  async kill(): Promise<void> {
    const child = this.#child;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const gone = new Promise((resolve) => child.once('exit', resolve));
    child.kill('SIGKILL');
    await gone;
  }
}

describe.runIf(isLong && (isInstalled || process.env.CI !== undefined))('Solr cloud 9', () => {
  const directory = mkdtempSync(join(tmpdir(), 'solr-'));
  const witness = new Witness();
  let cluster: Cluster;
  let nodes: SolrNode[] = [];

  beforeAll(async () => {
    cluster = await witness.startCluster();
    const members = witness.addresses.join(',');
    const ports = await freePorts(2);
    nodes = ports.map((port, i) => new SolrNode(port, join(directory, `home-${i}`), members));
    await Promise.all(nodes.map((node) => node.start()));
  }, 400_000);
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.kill()));
    witness.close();
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  /** The node whose copy takes the writes. */
  async function shardLeader(asked: SolrNode): Promise<SolrNode | undefined> {
    const path = 'admin/collections?action=CLUSTERSTATUS';
    const { cluster: seen } = await asked.ask<ClusterStatus>(path);
    const replicas = Object.values(seen.collections.orders!.shards.shard1.replicas);
    const leader = replicas.find((one) => one.leader === 'true' && one.state === 'active');
    return nodes.find(({ url }) => url === leader?.base_url);
  }

  it('keeps its orders when a member here, then the leader of a shard, is killed', async () => {
    const [first] = nodes as [SolrNode, SolrNode];
    const order = (node: SolrNode, id: string) => node.ask('orders/update?commit=true', [{ id }]);
    await first.ask('admin/collections?action=CREATE&name=orders&numShards=1&replicationFactor=2');
    await order(first, 'before');

    const member = await cluster.leader();
    await member.stop('SIGKILL');
    await cluster.leader(30_000);
    await until(() => order(first, 'without a member').then(Boolean, () => false), 60_000);
    member.start();

    const lost = await shardLeader(first);
    const left = nodes.find((node) => node !== lost)!;
    await lost?.kill();
    // Until its session is over nobody may take its place.
    await until(async () => {
      await pass(500);
      return (await shardLeader(left)) === left;
    }, 120_000);
    await order(left, 'without the leader');
    expect(await left.orders()).toBe(3);

    await lost?.start();
    await until(async () => (await lost?.orders()) === 3, 120_000);
    await witness.judge('Solr');
    witness.transcript.show('Solr', {
      'live nodes': [/\/live_nodes/, /ephemeral/],
      election: [/\/election/, /-n_ ephemeral sequential/, /event: deleted/],
      'state of a collection': [/state\.json/, /SetData \S+ version/],
    });
  }, 900_000);
});
