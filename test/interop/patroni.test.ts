// @module-tag search

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { isLong } from '../support/rounds.ts';
import { until } from '../support/until.ts';
import { ConsulCluster } from './consul/servers.ts';
import { isRoot, Node, PATRONI } from './patroni-node.ts';
import { Witness } from './zookeeper/witness.ts';

/**
 * Patroni with two PostgreSQL servers, whose primary is whoever holds the leader key in Lockstep,
 * over the etcd, ZooKeeper or Consul protocol. Runs with LOCKSTEP_LONG=1: a failover takes as long
 * as the key's lease.
 */

/** The section of Patroni's settings for each protocol. */
const SECTIONS = { etcd: 'etcd3', zookeeper: 'zookeeper' } as const;

describe.runIf(isLong).each(['etcd', 'zookeeper', 'consul'] as const)('Patroni by %s', (api) => {
  const witness = api === 'zookeeper' ? new Witness() : undefined;
  let cluster: Cluster;
  let directory = '';
  let nodes: [Node, Node];

  beforeAll(async () => {
    let store: object;
    if (api === 'consul') {
      const ours = await ConsulCluster.start(3);
      cluster = ours.cluster;
      store = { consul: { host: await ours.followerAddress() } };
    } else {
      cluster = await (witness?.startCluster() ?? Cluster.start());
      const hosts =
        witness?.addresses ?? cluster.members.map((member) => `127.0.0.1:${member.ports[api]}`);
      store = { [SECTIONS[api]]: { hosts } };
    }
    directory = mkdtempSync(join(tmpdir(), 'lockstep-patroni-'));
    // Where it was installed only this user may look.
    cpSync(PATRONI, join(directory, 'patroni'), { recursive: true });
    const ports = await freePorts(4);
    nodes = [
      new Node('first', directory, store, ports.slice(0, 2)),
      new Node('second', directory, store, ports.slice(2)),
    ];
    if (isRoot) execFileSync('chown', ['-R', 'postgres:postgres', directory]);
  });

  afterAll(async () => {
    await Promise.all((nodes ?? []).map((node) => node.kill()));
    witness?.close();
    await cluster?.stop();
    if (directory !== '') rmSync(directory, { recursive: true, force: true });
  });

  it('fails over to the other server, and not because a member of ours is gone', async () => {
    const [first, second] = nodes;
    first.start();
    await first.is('primary');
    second.start();
    await second.is('replica');
    first.query('CREATE TABLE orders (number int); INSERT INTO orders VALUES (1)');

    const leader = await cluster.leader();
    await leader.stop('SIGKILL');
    await cluster.leader(30_000);
    first.query('INSERT INTO orders VALUES (2)');
    leader.start();
    await cluster.allHealthy();
    await until(() => second.query('SELECT count(*) FROM orders') === '2', 60_000);
    await first.is('primary');
    expect(first.output).not.toMatch(/demot/i);

    await first.kill();
    await second.is('primary');
    expect(second.query('SELECT sum(number) FROM orders')).toBe('3');
    second.query('INSERT INTO orders VALUES (3)');
    first.start();
    await first.is('replica');
    await until(() => first.query('SELECT sum(number) FROM orders') === '6', 60_000);
    await witness?.judge('Patroni');
    witness?.transcript.show('Patroni', {
      'leader key': [/^(?!Get).*\/leader\b/, /Create \S+ ephemeral/],
      members: [/^(?!Get).*\/members\//, /Create \S+ ephemeral/, /SetData/],
    });
  }, 900_000);
});
