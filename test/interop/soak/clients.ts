// Runs the Go program in clients/ against a cluster.
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { spawnTied } from '../../support/processes.ts';
import type { SecureCluster } from '../../support/secure-cluster.ts';
import { TOOLS } from '../../support/tools.ts';

const CLIENTS = join(TOOLS, 'soak-clients');

/** The counts are totals. The times are those of an acquire with its release, since the last report. */
export interface Load {
  readonly holds: number;
  readonly connections: number;
  readonly medianMs: number;
  readonly p99Ms: number;
}

/** An `error` is a failed request or a disconnect. `noticed` is a lost session, lock or watch. */
export type Report =
  | { readonly kind: 'ready' | 'done' | 'error' | 'noticed'; readonly text: string }
  | ({ readonly kind: 'load' } & Load);

export function startClients({ files, ports }: SecureCluster, crowd = 0) {
  const addresses = Object.entries(ports).map(([protocol, all]) => [
    protocol,
    all.map((port) => `127.0.0.1:${port}`),
  ]);
  const settings = JSON.stringify({ ...files, ...Object.fromEntries(addresses), crowd });
  const child = spawnTied(CLIENTS, [settings], {
    stdio: ['pipe', 'pipe', 'inherit'],
    env: { PATH: process.env.PATH, GOGC: '400', GOMAXPROCS: crowd > 0 ? '2' : '1' },
  });
  async function* reports(): AsyncGenerator<Report> {
    for await (const line of createInterface(child.stdout!)) yield JSON.parse(line);
  }
  return { reports: reports(), end: () => child.stdin!.end(), kill: () => child.kill('SIGKILL') };
}
