// Nodes in this process, on real directories and sockets. Their state is the list of all commands.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { freePorts } from '../../../test/support/ports.ts';
import { type NodeError, type NodeOptions, openNode, type RaftNode } from '../src/index.ts';

export type Options = Partial<NodeOptions<number>>;

export const eventually = (read: () => unknown) =>
  expect.poll(read, { timeout: 50_000, interval: 20 });

export const errorOf = (call: Promise<unknown>): Promise<NodeError> =>
  call.then(
    () => expect.unreachable('the call succeeded'),
    (error) => error,
  );

export class Cluster {
  readonly root = mkdtempSync(join(tmpdir(), 'lockstep-node-'));
  readonly nodes: Record<number, RaftNode<number>> = {};
  readonly lists: Record<number, string[]> = {};
  readonly errors: Record<number, NodeError> = {};
  readonly said: string[] = [];
  readonly #ports: number[];
  readonly #size: number;
  readonly #options: Options;

  private constructor(ports: number[], size: number, options: Options) {
    this.#ports = ports;
    this.#size = size;
    this.#options = options;
    onTestFinished(async () => {
      await Promise.all(Object.values(this.nodes).map((node) => node.close()));
      rmSync(this.root, { recursive: true });
    });
  }

  static async plan(size: number, options: Options = {}): Promise<Cluster> {
    return new Cluster(await freePorts(size + 1), size, options);
  }

  static async start(size: number, options: Options = {}): Promise<Cluster> {
    const cluster = await Cluster.plan(size, options);
    await Promise.all(cluster.ids.map((id) => cluster.open(id)));
    await cluster.nodes[1].bootstrap();
    for (const id of cluster.ids) await cluster.read(id);
    return cluster;
  }

  get ids(): number[] {
    return Array.from({ length: this.#size }, (_, i) => i + 1);
  }

  address(id: number): string {
    return `127.0.0.1:${this.#ports[id - 1]}`;
  }

  path(id: number, name = ''): string {
    return join(this.root, `${id}`, name);
  }

  async open(id: number, options: Options = {}, open = openNode): Promise<RaftNode<number>> {
    const list: string[] = [];
    const node = await open(this.optionsOf(id, options, list));
    node.on('error', (error) => {
      this.errors[id] = error;
    });
    this.lists[id] = list;
    this.nodes[id] = node;
    return node;
  }

  optionsOf(id: number, options: Options = {}, list: string[] = []): NodeOptions<number> {
    return {
      id,
      directory: this.path(id),
      peers: Object.fromEntries(this.ids.map((one) => [one, this.address(one)])),
      listen: this.address(id),
      electionMs: 300,
      timeoutMs: 50_000,
      log: (text) => this.said.push(`${id}: ${text}`),
      apply: (command) => list.push(command.toString()),
      *snapshot() {
        yield* list;
      },
      async restore(chunks) {
        list.length = 0;
        for await (const chunk of chunks) list.push(chunk.toString());
      },
      ...this.#options,
      ...options,
    };
  }

  async read(id: number): Promise<string[]> {
    await this.nodes[id].read();
    return [...this.lists[id]];
  }
}
