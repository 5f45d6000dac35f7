import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Cluster } from '../../../support/cluster.ts';
import { freePorts } from '../../../support/ports.ts';
import { runToHalf } from '../../../support/programs.ts';
import { isLong } from '../../../support/rounds.ts';
import { TOOLS } from '../../../support/tools.ts';
import { pass, until } from '../../../support/until.ts';
import { ZooKeeper } from '../../../support/zookeeper.ts';
import { Witness } from '../witness.ts';

const JARS = join(TOOLS, 'kafka', 'lib', '*');
const isInstalled = existsSync(join(TOOLS, 'kafka', 'lib'));
const PROGRAM = fileURLToPath(new URL('./KafkaProgram.java', import.meta.url));
const MESSAGES = 20_000;

/** A Kafka broker that keeps its metadata in the members' ZooKeeper ports. */
class Broker {
  readonly id: number;
  readonly port: number;
  readonly #child: ChildProcess;
  readonly #gone: Promise<void>;
  output = '';

  constructor(id: number, port: number, directory: string, members: string) {
    this.id = id;
    this.port = port;
    const file = join(directory, `broker-${id}.properties`);
    const lines = [
      ...[`broker.id=${id}`, `listeners=PLAINTEXT://127.0.0.1:${port}`],
      ...[`zookeeper.connect=${members}/kafka`, 'zookeeper.session.timeout.ms=15000'],
      ...[`log.dirs=${join(directory, `logs-${id}`)}`, 'auto.create.topics.enable=false'],
    ];
    writeFileSync(file, `${lines.join('\n')}\n`);
    this.#child = spawn('java', ['-Xmx384m', '-cp', JARS, 'kafka.Kafka', file], {
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.#child.stderr?.on('data', (bytes: Buffer) => {
      this.output = (this.output + bytes.toString()).slice(-5000);
    });
    this.#gone = new Promise((resolve) => this.#child.once('exit', () => resolve()));
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#gone;
  }
}

describe.runIf(isLong && (isInstalled || process.env.CI !== undefined))('Kafka 3.9', () => {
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
