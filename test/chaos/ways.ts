// The three ways in which programs connect to a cluster. The balancer is a real HAProxy.

import { join } from 'node:path';
import type { Protocol } from '../../tools/checker/src/index.ts';
import { protocolOf, type Worker } from '../interop/drivers/libraries.ts';
import { accepts, Server } from '../support/launcher.ts';
import { freePort } from '../support/ports.ts';
import { TOOLS, which } from '../support/tools.ts';
import type { Nodes } from './nodes.ts';
import type { Supervisor } from './supervisor.ts';

export const WAYS = ['one', 'all', 'balancer'] as const;
export type Way = (typeof WAYS)[number];

const HAPROXY = which('haproxy') ?? join(TOOLS, 'haproxy/usr/sbin/haproxy');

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
  readonly #ports: Nodes['ports'];
  readonly #chosen: readonly Way[];
  readonly #fronts = new Map<string, number>();

  private constructor(ports: Nodes['ports'], chosen: readonly Way[]) {
    this.#ports = ports;
    this.#chosen = chosen;
  }

  static async start(
    { plan, cleanUp }: Supervisor,
    { ports }: Pick<Nodes, 'ports'>,
  ): Promise<Ways> {
    const ways = new Ways(ports, plan.ways ?? WAYS);
    if (!ways.#chosen.includes('balancer')) return ways;
    const lines = [SETTINGS];
    let front = 0;
    for (const [protocol, own] of Object.entries(ports)) {
      front = await freePort();
      ways.#fronts.set(protocol, front);
      lines.push(`listen ${protocol}`, ` bind ${local(front)}`);
      lines.push(...own.map((port, i) => ` server n${i + 1} ${local(port)}`));
    }
    const files = { 'haproxy.cfg': lines.join('\n') };
    const balancer = new Server(() => ({ command: [HAPROXY, '-db', '-f', 'haproxy.cfg'], files }));
    await balancer.serve(() => accepts(front), 60_000);
    cleanUp.defer(() => balancer.stop());
    return ways;
  }

  /** The workers whose protocol the nodes speak. */
  usableBy<T extends Worker>(workers: readonly T[]): T[] {
    const usable = workers.filter((worker) => this.of(protocolOf(worker)).length > 0);
    if (usable.length === 0) throw new Error('none of the libraries can use this server');
    return usable;
  }

  /** The chosen ways that the cluster offers for this protocol. */
  of(protocol: Protocol): Way[] {
    return this.#chosen.filter((way) => this.#portsOf(protocol, way) !== undefined);
  }

  /** As a driver takes them. A list of all addresses begins with `node`. */
  addresses(protocol: Protocol, way: Way, node: number): string {
    if (way === 'balancer') return local(this.#fronts.get(protocol)!);
    const ports = this.#portsOf(protocol, way)!;
    const all = ports.map((_, i) => local(ports[(node + i) % ports.length]!));
    return way === 'one' ? all[0]! : `${protocol === 'redis' ? 'sentinel/' : ''}${all}`;
  }

  #portsOf(protocol: Protocol, way: Way): readonly number[] | undefined {
    return this.#ports[protocol === 'redis' && way === 'all' ? 'sentinel' : protocol];
  }
}
