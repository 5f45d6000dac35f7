import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { TOOLS } from '../../../support/tools.ts';

export const JARS = join(TOOLS, 'kafka', 'lib', '*');
export const hasKafka = existsSync(join(TOOLS, 'kafka', 'lib')) || process.env.CI !== undefined;
export const PROGRAM = fileURLToPath(new URL('./KafkaProgram.java', import.meta.url));

/** Further lines of a broker's settings, and its Java properties. */
type More = Partial<Record<'lines' | 'properties', readonly string[]>>;

/** A Kafka broker that keeps its metadata in the members' ZooKeeper ports. */
export class Broker {
  readonly id: number;
  readonly port: number;
  readonly #child: ChildProcess;
  readonly #gone: Promise<void>;
  output = '';

  constructor(id: number, port: number, directory: string, members: string, more: More = {}) {
    this.id = id;
    this.port = port;
    const file = join(directory, `broker-${id}.properties`);
    const lines = [
      ...[`broker.id=${id}`, `listeners=PLAINTEXT://127.0.0.1:${port}`],
      ...[`zookeeper.connect=${members}/kafka`, 'zookeeper.session.timeout.ms=15000'],
      ...[`log.dirs=${join(directory, `logs-${id}`)}`, 'auto.create.topics.enable=false'],
      ...(more.lines ?? []),
    ];
    writeFileSync(file, `${lines.join('\n')}\n`);
    const properties = (more.properties ?? []).map((one) => `-D${one}`);
    this.#child = spawn('java', ['-Xmx384m', ...properties, '-cp', JARS, 'kafka.Kafka', file], {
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
