// Three nodes of another product, with the same faults as Lockstep's members. Needs Linux.

import assert from 'node:assert';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { type Launch, Server } from '../support/launcher.ts';
import { freePorts } from '../support/ports.ts';
import { spawnTied } from '../support/processes.ts';
import { pass, until } from '../support/until.ts';
import { NODES, type Nodes } from './nodes.ts';
import { PeerNetwork } from './peer-network.ts';
import { within } from './stage.ts';

/** A node listens on 127.0.0.1 and advertises this address, where a proxy has the same port. */
export const PROXY = '127.0.0.2';

export const portForEach = (): Promise<number[]> => freePorts(NODES.length);

export interface Product {
  readonly ports: Nodes['ports'];
  /** The ports at which the nodes reach each other. */
  readonly proxied: readonly (readonly number[])[];
  /** The addresses from which the nodes connect, if they can be set. That saves a slow look-up. */
  readonly sources?: readonly string[];
  /** The processes of one node. */
  launches(node: number): Launch[];
  /** Rejects unless the node serves. */
  leads(node: number): Promise<boolean>;
  transfer?(from: number, to: number): Promise<void>;
  /** Runs once, when all nodes serve. */
  form?(): Promise<void>;
}

export class OriginalNodes implements Nodes {
  readonly ports: Nodes['ports'];
  readonly network = new PeerNetwork();
  readonly ids = [...NODES];
  readonly #tracers = new Map<number, ChildProcess>();
  readonly #product: Product;
  readonly #servers: Server[][];

  private constructor(product: Product) {
    this.#product = product;
    this.#servers = NODES.map((node) => product.launches(node).map((each) => new Server(each)));
    this.ports = product.ports;
  }

  static async start(product: Product): Promise<OriginalNodes> {
    const nodes = new OriginalNodes(product);
    try {
      for (const node of NODES) await nodes.#prepare(node);
      await nodes.heal();
      await product.form?.();
      return nodes;
    } catch (error) {
      await nodes.stop();
      throw error;
    }
  }

  /** Waits until all nodes serve and one of them leads. */
  async leader(withinMs = 180_000): Promise<number> {
    let answers: (boolean | string)[] = [];
    const isSettled = async (): Promise<boolean> => {
      await pass(100);
      answers = await Promise.all(
        NODES.map((node) => within(this.#product.leads(node)).catch(String)),
      );
      return [...answers].sort().join() === 'false,false,true';
    };
    await until(isSettled, withinMs, () => `the nodes that lead: ${answers}`);
    return answers.indexOf(true);
  }

  serves(): Promise<unknown> {
    return this.leader();
  }

  async transfer(node: number): Promise<void> {
    await this.#product.transfer?.(await this.leader(), node);
  }

  pid(node: number): number | undefined {
    return this.#servers[node]![0]!.pid;
  }

  logs(): string[] {
    return this.#servers.map((servers) => servers.map((server) => server.output).join(''));
  }

  signal(node: number, signal: NodeJS.Signals): void {
    for (const server of this.#servers[node]!) server.signal(signal);
  }

  /** Go programs do not call libc, so a preloaded library could not delay them. */
  async slowSyncs(node: number, ms: number): Promise<void> {
    const former = this.#tracers.get(node);
    if (former?.kill()) await once(former, 'exit');
    if (ms === 0) return;
    const tracer = spawnTied('strace', [
      ...['-f', '-o', '/dev/null', '-p', `${this.#servers[node]![0]!.pid}`],
      ...['-e', 'trace=fsync,fdatasync', '-e', `inject=fsync,fdatasync:delay_exit=${ms}ms`],
    ]);
    this.#tracers.set(node, tracer);
    assert.match(String(await within(once(tracer.stderr!, 'data'), 30_000)), /attached/);
  }

  async halt(node: number, signal: NodeJS.Signals): Promise<void> {
    await Promise.all(this.#servers[node]!.map((server) => server.halt(signal)));
  }

  async heal(): Promise<void> {
    this.network.heal();
    for (const node of NODES) this.resume(node);
    await this.leader();
  }

  resume(node: number): void {
    for (const server of this.#servers[node]!) {
      if (server.pid === undefined) server.start();
      else server.signal('SIGCONT');
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#servers.flat().map((server) => server.stop()));
    await this.network.close();
  }

  async #prepare(node: number): Promise<void> {
    for (const ports of this.#product.proxied) {
      await this.network.proxy(ports[node]!, ports[node]!, {
        host: PROXY,
        endsOf: async (socket) => ({ dialler: await this.#nodeBehind(socket), target: node }),
      });
    }
  }

  /** The node that has opened this connection, or -1 for a client. */
  async #nodeBehind({
    remotePort = 0,
    localPort = 0,
    remoteAddress = '',
  }: Socket): Promise<number> {
    if (this.#product.sources) return this.#product.sources.indexOf(remoteAddress);
    const hex = (port: number): string => port.toString(16).toUpperCase().padStart(4, '0');
    const row = new RegExp(`:${hex(remotePort)} \\w+:${hex(localPort)}(?: +\\S+){6} +(\\d+)`);
    const inode = row.exec(await socketTable())?.[1];
    return this.#servers.findIndex((servers) =>
      servers.some(({ pid }) => pid !== undefined && hasOpen(pid, `socket:[${inode}]`)),
    );
  }
}

let nextTable: Promise<string> | undefined;

/** A read costs about 10 ms, and nodes that are cut off connect all the time, so they share reads. */
function socketTable(): Promise<string> {
  nextTable ??= pass(60).then(() => {
    nextTable = undefined;
    return readFile('/proc/net/tcp', 'latin1');
  });
  return nextTable;
}

function hasOpen(pid: number, file: string): boolean {
  return readdirSync(`/proc/${pid}/fd`).some((fd) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`) === file;
    } catch {
      // It was closed meanwhile.
      return false;
    }
  });
}
