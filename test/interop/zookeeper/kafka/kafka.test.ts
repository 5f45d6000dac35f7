// @module-tag search

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Cluster } from '../../../support/cluster.ts';
import { freePorts } from '../../../support/ports.ts';
import { runToHalf } from '../../../support/programs.ts';
import { isLong } from '../../../support/rounds.ts';
import { pass, until } from '../../../support/until.ts';
import { ZooKeeper } from '../../../support/zookeeper.ts';
import { Witness } from '../witness.ts';
import { Broker, hasKafka, JARS, PROGRAM } from './broker.ts';

const MESSAGES = 20_000;

describe.runIf(isLong && hasKafka)('Kafka 3.9', () => {
  const directory = mkdtempSync(join(tmpdir(), 'kafka-'));
  const witness = new Witness();
  let cluster: Cluster;
  let brokers: Broker[] = [];

  beforeAll(async () => {
    cluster = await witness.startCluster();
    const members = witness.addresses.join(',');
    const ports = await freePorts(2);
    brokers = ports.map((port, i) => new Broker(i + 1, port, directory, members));
  });
  afterAll(async () => {
    await Promise.all(brokers.map((broker) => broker.kill()));
    witness.close();
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  /** What the brokers agreed on, as they wrote it. */
  async function read(path: string): Promise<string | undefined> {
    const client = await ZooKeeper.attach((await cluster.leader()).ports.zookeeper);
    const node = await client.get(path);
    client.close();
    return node?.data;
  }

  const controller = async (): Promise<number | undefined> => {
    const data = await read('/kafka/controller');
    return data === undefined ? undefined : JSON.parse(data).brokerid;
  };

  it('goes on when its controller and the leader here are killed', async () => {
    const output = (): string => brokers.map((broker) => broker.output).join('\n');
    const isUp = async ({ id }: Broker): Promise<boolean> => {
      // Each look is a session of its own, and Java has much to do.
      await pass(1000);
      return (await read(`/kafka/brokers/ids/${id}`)) !== undefined;
    };
    for (const broker of brokers) await until(() => isUp(broker), 300_000, output);
    const first = await controller();
    const leader = await cluster.leader();
    let killed: Promise<unknown> = Promise.resolve();
    const addresses = brokers.map(({ port }) => `127.0.0.1:${port}`).join(',');
    const command = ['java', '-cp', JARS, PROGRAM, addresses, String(MESSAGES)];
    const said = await runToHalf(command, () => {
      const broker = brokers.find(({ id }) => id === first);
      killed = Promise.all([broker?.kill(), leader.stop('SIGKILL')]);
    });
    await killed;
    expect(said, output()).toBe('half\nok\n');
    expect(await controller()).toBe(3 - (first ?? 0));
    await witness.judge('Kafka');
    witness.transcript.show('Kafka', {
      'broker registration': [
        /brokers\/ids/,
        /Multi \[Create \S+ ephemeral, SetData \S+ version 0/,
      ],
      'controller election': [
        /\/controller\b/,
        /Multi \[Create \S+ ephemeral, SetData \S+_epoch version/,
        /event: deleted/,
      ],
      'fenced write': [/Check \S+controller_epoch/],
    });
  }, 900_000);
});
