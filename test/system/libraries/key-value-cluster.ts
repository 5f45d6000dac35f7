// Runs the processes of the key-value example, and remembers the writes that they acknowledged.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { spawnTied } from '../../support/processes.ts';
import { userEnvironment } from '../../support/tarballs.ts';
import { until } from '../../support/until.ts';

const WAIT_MS = 90_000;
const SNAPSHOT_BYTES = 500;
const WRITES = 25;

export class KeyValueCluster {
  readonly directory: string;
  /** What the latest process of each member has printed. */
  readonly output: Record<number, string> = {};
  readonly #main: string;
  readonly #ports: readonly number[];
  readonly #running = new Map<number, ChildProcess>();
  readonly #acknowledged: number[] = [];
  #writes = 0;

  constructor(main: string, ports: readonly number[]) {
    this.#main = main;
    this.#ports = ports;
    this.directory = mkdtempSync(join(dirname(main), 'run-'));
    onTestFinished(() => this.kill(...this.#running.keys()));
  }

  #httpPort(id: number): number {
    return this.#ports[id + 3]!;
  }

  /** The peer address. */
  address(id: number): string {
    return `127.0.0.1:${this.#ports[id - 1]}`;
  }

  /** Rejects with a member's output if it exits instead. */
  async start(...ids: number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.#start(id)));
  }

  #start(id: number): Promise<void> {
    const initial = [1, 2, 3].map((one) => this.address(one));
    const flags = [`--id=${id}`, `--cluster=${initial}`, `--snapshot-bytes=${SNAPSHOT_BYTES}`];
    flags.push(`--port=${this.#httpPort(id)}`);
    if (id === 1 && this.output[id] === undefined) flags.push('--bootstrap');
    if (id > 3) flags.push(`--listen=${this.address(id)}`);
    const child = spawnTied(process.execPath, [this.#main, ...flags], {
      cwd: this.directory,
      env: userEnvironment(),
    });
    this.#running.set(id, child);
    this.output[id] = '';
    return new Promise((resolve, reject) => {
      for (const stream of [child.stdout!, child.stderr!]) {
        stream.on('data', (text) => {
          this.output[id] += text;
          if (this.output[id]!.includes('listens on')) resolve();
        });
      }
      child.on('close', () => {
        this.#running.delete(id);
        reject(new Error(this.output[id]));
      });
    });
  }

  async kill(...ids: number[]): Promise<void> {
    const closed = ids.map((id) => {
      const child = this.#running.get(id);
      expect(child?.kill('SIGKILL'), this.output[id]).toBe(true);
      return once(child!, 'close');
    });
    await Promise.all(closed);
  }

  /** Returns the status and the body, such as `200 green`. */
  async request(id: number, method: string, path: string, body?: string): Promise<string> {
    try {
      const response = await fetch(`http://127.0.0.1:${this.#httpPort(id)}${path}`, {
        method,
        body,
      });
      return `${response.status} ${await response.text()}`.trim();
    } catch {
      return 'unreachable';
    }
  }

  /** Repeats a request while the cluster is unavailable. Any other reply is final. */
  async ask(id: number, method: string, path: string, body?: string): Promise<string> {
    let reply = '';
    const isFinal = async () => {
      reply = await this.request(id, method, path, body);
      return !/^(503|504|unreachable)/.test(reply);
    };
    await until(isFinal, WAIT_MS, () => `${reply} ${JSON.stringify(this.output)}`);
    return reply;
  }

  /** Writes enough for a snapshot, at all members at once. `fault` strikes among those writes. */
  async write(fault?: () => Promise<void>): Promise<void> {
    const target = this.#acknowledged.length + WRITES;
    let struck: Promise<void> | undefined;
    const writeAt = async (id: number) => {
      const key = this.#writes++;
      const reply = await this.request(id, 'PUT', `/keys/${key}`, `value ${key}`);
      if (reply === '204' && this.#acknowledged.push(key) === target) struck = fault?.();
      return this.#acknowledged.length >= target;
    };
    const describe = () => JSON.stringify(this.output);
    await Promise.all(
      [...this.#running.keys()].map((id) => until(() => writeAt(id), WAIT_MS, describe)),
    );
    await struck;
  }

  /** Begins with the newest write, which a stale read would miss. */
  async expectAllWrites(id: number): Promise<void> {
    for (const key of this.#acknowledged.toReversed()) {
      expect(await this.ask(id, 'GET', `/keys/${key}`)).toBe(`200 value ${key}`);
    }
  }
}
