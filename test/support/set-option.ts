import type { Cluster } from './cluster.ts';
import { until } from './until.ts';

/** Waits until the cluster's feature level allows the option. */
export async function setOption(cluster: Cluster, name: string, value: unknown): Promise<void> {
  const url = `http://127.0.0.1:${cluster.members[0]!.ports.admin}/options`;
  const body = JSON.stringify({ name, value });
  const headers = { 'content-type': 'application/json' };
  await until(async () => (await fetch(url, { method: 'POST', headers, body })).ok, 60_000);
}
