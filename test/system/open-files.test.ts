// @module-tag release

import { execFileSync } from 'node:child_process';
import { connect, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { testsWith } from '../support/tools.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const FILES = 600;
const WRITES = 60;

let cluster: Cluster;
const clients: Socket[] = [];

afterEach(async () => {
  for (const client of clients) client.destroy();
  await cluster.stop();
});

/** Connects and waits until that is taken, or closed again. */
const dial = (port: number): Promise<void> =>
  new Promise((resolve) => {
    const client = connect(port, '127.0.0.1');
    clients.push(client);
    client.on('error', () => undefined);
    client.on('close', () => resolve());
    // An answer to a word would end the connection; half a word keeps it.
    client.on('connect', () => client.write('ru', () => setTimeout(resolve, 20)));
  });

it.runIf(testsWith('prlimit'))('clients without end leave the log its files', async () => {
  cluster = await Cluster.start(1);
  const [member] = cluster.members;
  const { zookeeper, redis } = member!.ports;
  execFileSync('prlimit', ['--pid', String(member!.pid), `--nofile=${FILES}:${FILES}`]);
  const writer = await ZooKeeper.open(zookeeper, 40_000);
  for (let i = 0; i < FILES; i++) await dial(i % 2 === 0 ? zookeeper : redis);
  const data = 'd'.repeat(500_000);
  for (let i = 0; i < WRITES; i++) {
    const { error } = await writer.call(Op.create, body.create(`/n${i}`, data));
    expect(error).toBe(0);
  }
  expect(await member!.healthy(60_000)).toBe(true);
  expect(member!.failures, member!.output).toBe(0);
  writer.close();
});
