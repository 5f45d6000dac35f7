// The three ways in which programs connect to a cluster. The balancer is a real HAProxy.
import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { RawClient } from '../../support/redis.ts';
import { TOOLS, which } from '../../support/tools.ts';
import { until } from '../../support/until.ts';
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
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockstep-balancer-'));
  #balancer: ChildProcess | undefined;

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
    const file = join(this.#directory, 'haproxy.cfg');
    writeFileSync(file, `${lines.join('\n')}\n`);
    this.#balancer = spawnTied(HAPROXY, ['-db', '-f', file], { stdio: 'ignore' });
    const listens = async (): Promise<boolean> => {
      const probe = await RawClient.open(front).catch(() => undefined);
      probe?.close();
      return probe !== undefined;
    };
    await until(listens, 60_000, () => 'HAProxy does not listen');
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

  stop(): void {
    this.#balancer?.kill('SIGKILL');
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #portsOf(protocol: Protocol, way: Way): readonly number[] | undefined {
    return this.#ports[protocol === 'redis' && way === 'all' ? 'sentinel' : protocol];
  }
}
