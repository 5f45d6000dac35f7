// The three ways in which programs connect to a cluster. The balancer is a real HAProxy.

import { join } from 'node:path';
import { accepts, Server } from '../../support/launcher.ts';
import { freePort } from '../../support/ports.ts';
import { TOOLS, which } from '../../support/tools.ts';
import type { Protocol } from './contender.ts';
import type { Service } from './service.ts';

export const WAYS = ['one', 'all', 'balancer'] as const;
export type Way = (typeof WAYS)[number];

export const HAPROXY = which('haproxy') ?? join(TOOLS, 'haproxy/usr/sbin/haproxy');

/** No health checks, so a paused or starting node keeps getting connections. */
const SETTINGS = `global
 nbthread 1
 maxconn 2000
defaults
 mode tcp
 balance roundrobin
 option redispatch 1
 timeout connect 5s
 timeout client 24h
 timeout server 24h`;

const local = (port: number): string => `127.0.0.1:${port}`;

export class Ways {
  readonly #ports: Service['ports'];
  readonly #chosen: readonly Way[];
  readonly #fronts = new Map<string, number>();
  #balancer: Server | undefined;

  constructor(ports: Service['ports'], chosen: readonly Way[]) {
    this.#ports = ports;
    this.#chosen = chosen;
  }

  async start(): Promise<void> {
    if (!this.#chosen.includes('balancer')) return;
    const lines = [SETTINGS];
    let front = 0;
    for (const [protocol, ports] of Object.entries(this.#ports)) {
      front = await freePort();
      this.#fronts.set(protocol, front);
      lines.push(`listen ${protocol}`, ` bind ${local(front)}`);
      lines.push(...ports.map((port, i) => ` server n${i + 1} ${local(port)}`));
    }
    const files = { 'haproxy.cfg': lines.join('\n') };
    this.#balancer = new Server(() => ({ command: [HAPROXY, '-db', '-f', 'haproxy.cfg'], files }));
    await this.#balancer.serve(() => accepts(front), 60_000);
  }

  /** The chosen ways that the cluster offers for this protocol. */
  of(protocol: Protocol): Way[] {
    return this.#chosen.filter((way) => this.#portsOf(protocol, way) !== undefined);
  }

  /** A list of all addresses begins with `node`. */
  addresses(protocol: Protocol, way: Way, node: number): string[] {
    if (way === 'balancer') return [local(this.#fronts.get(protocol)!)];
    const ports = this.#portsOf(protocol, way)!;
    const all = ports.map((_, i) => local(ports[(node + i) % ports.length]!));
    return way === 'all' ? all : all.slice(0, 1);
  }

  async stop(): Promise<void> {
    await this.#balancer?.stop();
  }

  #portsOf(protocol: Protocol, way: Way): readonly number[] | undefined {
    return this.#ports[protocol === 'redis' && way === 'all' ? 'sentinel' : protocol];
  }
}
