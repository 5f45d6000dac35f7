import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kafka, logLevel, type Transaction } from 'kafkajs';
import { freePort } from '../../../test/support/ports.ts';
import { until } from '../../../test/support/until.ts';
import { BOOKS, type Resource } from './resource.ts';

const TOPIC = 'stock';

/**
 * Kafka cannot compare tokens, but it knows the newest producer of a name and refuses older ones:
 * the lock's name is the producer's.
 */
export const kafkaTopic: Resource = {
  name: 'a topic in Kafka',
  // It takes its time to start a producer.
  leaseMs: 5_000,

  async start() {
    const broker = await startKafka();
    if (broker === undefined) return undefined;
    const kafka = clientOf(broker.address);
    const admin = kafka.admin();
    // On a busy machine the broker takes longer to start than its client tries by itself.
    const answers = () =>
      admin.connect().then(
        () => true,
        () => false,
      );
    await until(answers, 120_000, () => 'Kafka listens');
    await admin.createTopics({ waitForLeaders: true, topics: [{ topic: TOPIC }] });
    await admin.disconnect();
    const producer = kafka.producer();
    await producer.connect();
    await producer.send({ topic: TOPIC, messages: [{ value: String(BOOKS) }] });
    await producer.disconnect();
    return broker;
  },

  async open(address, guarded) {
    const kafka = clientOf(address);
    const named = { transactionalId: TOPIC, idempotent: true, maxInFlightRequests: 1 };
    const producer = kafka.producer(guarded ? named : {});
    await producer.connect();
    let transaction: Transaction | undefined;
    return {
      async read(isHeld) {
        if (guarded && isHeld !== undefined) {
          // Ends the turn of the producer before. Only then ask: whoever came too late to the lock
          // must not write, though it is the newest producer now.
          transaction = await producer.transaction();
          if (!(await isHeld())) throw new Error('The lock was lost before the first write');
        }
        return Number(await lastValue(kafka));
      },
      async write(books) {
        await (transaction ?? producer).send({
          topic: TOPIC,
          messages: [{ value: String(books) }],
        });
        await transaction?.commit();
      },
      close: () => producer.disconnect(),
    };
  },
};

const clientOf = (address: string): Kafka =>
  new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, retry: { retries: 20 } });

/** The newest committed record. */
async function lastValue(kafka: Kafka): Promise<string> {
  const admin = kafka.admin();
  await admin.connect();
  const [end] = await admin.fetchTopicOffsets(TOPIC);
  await admin.disconnect();
  const consumer = kafka.consumer({ groupId: randomUUID() });
  await consumer.connect();
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true });
  const value = await new Promise<string>((resolve) => {
    let last = '';
    void consumer.run({
      eachBatch: async ({ batch }) => {
        last = batch.messages.at(-1)?.value?.toString() ?? last;
        if (Number(batch.lastOffset()) >= Number(end!.high) - 1) resolve(last);
      },
    });
  });
  await consumer.disconnect();
  return value;
}

/** A broker of its own; `.ci/install-clients long` fetches its programs. */
async function startKafka() {
  const tools = process.env.LOCKSTEP_TOOLS ?? join(homedir(), '.cache', 'lockstep-tools');
  const programs = join(tools, 'kafka', 'lib');
  if (!existsSync(programs)) return undefined;
  const directory = mkdtempSync(join(tmpdir(), 'paused-holder-'));
  const [address, controller] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const settings = {
    'process.roles': 'broker,controller',
    'node.id': 1,
    'controller.quorum.voters': `1@${controller}`,
    'controller.listener.names': 'CONTROLLER',
    listeners: `PLAINTEXT://${address},CONTROLLER://${controller}`,
    'log.dirs': join(directory, 'data'),
    'offsets.topic.num.partitions': 1,
    'offsets.topic.replication.factor': 1,
    'transaction.state.log.num.partitions': 1,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
    'group.initial.rebalance.delay.ms': 0,
  };
  const file = join(directory, 'server.properties');
  writeFileSync(
    file,
    Object.entries(settings)
      .map((pair) => `${pair.join('=')}\n`)
      .join(''),
  );
  const java = ['-Xmx256m', '-cp', join(programs, '*')];
  const format = ['kafka.tools.StorageTool', 'format', '-t', CLUSTER_ID, '-c', file];
  execFileSync('java', [...java, ...format], { stdio: 'ignore' });
  const server = spawn('java', [...java, 'kafka.Kafka', file], { stdio: 'ignore' });
  process.once('exit', () => server.kill('SIGKILL'));
  return { address, stop: () => stop(server, directory) };
}

/** 16 bytes in base64. */
const CLUSTER_ID = 'bG9ja3N0ZXAtZXhhbXBsZQ';

async function stop(server: ChildProcess, directory: string): Promise<void> {
  server.kill('SIGKILL');
  await once(server, 'exit');
  rmSync(directory, { recursive: true, force: true });
}
