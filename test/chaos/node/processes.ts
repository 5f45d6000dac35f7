// Members of @lockstep/node as processes, each behind a relay that can hold back its traffic.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../support/ports.ts';
import { Relay } from '../../support/relay.ts';

export interface Reply {
  readonly outcome: 'ok' | 'fail' | 'unknown';
  readonly result?: unknown;
  readonly error?: string;
}

export class NodeProcesses {
  output = '';
  /** The options `peers` and `cluster`, after a recovery. */
  formation: object = {};
  /** The members that ended without being killed. */
  readonly crashed: number[] = [];
  readonly #root = mkdtempSync(join(tmpdir(), 'lockstep-node-chaos-'));
  readonly #relays: Relay[] = [];
  readonly #running = new Map<number, ChildProcess>();
  readonly #waiting = new Map<number, Map<number, (reply: Reply) => void>>();
  readonly #held = new Set<Socket>();
  #ports: number[] = [];
  #isCut: (from: number, to: number) => boolean = () => false;
  #calls = 0;

  static async plan(count: number): Promise<NodeProcesses> {
    const all = new NodeProcesses();
    all.#ports = await freePorts(count);
    for (const [i, port] of all.#ports.entries()) {
      const relay = await Relay.open((client, own) => {
        const [from, server] = [Number(client.remoteAddress?.split('.')[3]), own.connect(port)];
        all.#pass(client, server, from, i + 1);
        all.#pass(server, client, i + 1, from);
      });
      all.#relays.push(relay);
    }
    return all;
  }

  #pass(source: Socket, sink: Socket, from: number, to: number): void {
    source.on('close', () => sink.destroy());
    source.on('data', (chunk) => {
      if (this.#isCut(from, to)) {
        this.#held.add(source.pause());
        source.unshift(chunk);
      } else sink.write(chunk);
    });
  }

  /** Bytes that were held back arrive late, or are lost with their connections. */
  cut(isCut: (from: number, to: number) => boolean, loses = false): void {
    this.#isCut = isCut;
    for (const socket of this.#held) loses ? socket.destroy() : socket.resume();
    this.#held.clear();
  }

  path(name: string): string {
    return join(this.#root, name);
  }

  address(id: number): string {
    return this.#relays[id - 1]!.address;
  }

  /** Resolves with the new cluster's options, if `more` has `recoverAt`. */
  async start(id: number, more: object = {}): Promise<unknown> {
    const options = {
      id,
      directory: this.path(`${id}`),
      peers: Object.fromEntries([1, 2, 3].map((one) => [one, this.address(one)])),
      listen: `127.0.0.1:${this.#ports[id - 1]}`,
      electionMs: 300,
      timeoutMs: 2000,
      snapshotBytes: 2000,
      ...this.formation,
      ...more,
    };
    const program = new URL('./member.js', import.meta.url);
    const child = fork(program, [JSON.stringify(options)], { execArgv: [], silent: true });
    const waiting = new Map<number, (reply: Reply) => void>();
    child.stderr!.on('data', (text) => {
      this.output += text;
    });
    child.on('message', ({ number, reply }: { number: number; reply: Reply }) => {
      waiting.get(number)!(reply);
      waiting.delete(number);
    });
    child.on('close', (_code, signal) => {
      if (signal !== 'SIGKILL') this.crashed.push(id);
      this.#waiting.delete(id);
      this.#running.delete(id);
      for (const resolve of waiting.values()) resolve({ outcome: 'unknown', error: 'killed' });
    });
    this.#running.set(id, child);
    const { outcome, result } = await new Promise<Reply>((resolve) => waiting.set(0, resolve));
    if (outcome !== 'ok') throw new Error(`member ${id} did not start: ${this.output}`);
    this.#waiting.set(id, waiting);
    return result;
  }

  signal(id: number, signal: NodeJS.Signals): void {
    this.#running.get(id)?.kill(signal);
  }

  async kill(id: number): Promise<void> {
    const child = this.#running.get(id);
    if (child?.kill('SIGKILL')) await once(child, 'close');
  }

  async call(id: number, request: object): Promise<Reply> {
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) return { outcome: 'fail', error: 'not running' };
    const number = ++this.#calls;
    this.#running.get(id)!.send({ number, request }, () => {});
    return new Promise((resolve) => waiting.set(number, resolve));
  }

  async close(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((id) => this.kill(id)));
    for (const relay of this.#relays) relay.close();
    rmSync(this.#root, { recursive: true });
  }
}
