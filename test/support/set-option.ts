import assert from 'node:assert/strict';
import type { Cluster, Member } from './cluster.ts';
import { until } from './until.ts';

const post = ({ ports }: Member, name: string, value: unknown): Promise<Response> =>
  fetch(`http://127.0.0.1:${ports.admin}/options`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name, value }),
  });

/** Waits until the cluster's feature level allows the option. */
export async function setOption(cluster: Cluster, name: string, value: unknown): Promise<void> {
  await until(async () => (await post(cluster.members[0]!, name, value)).ok, 60_000);
}

/** Asks one member, once. */
export async function setOptionAt(member: Member, name: string, value: unknown): Promise<void> {
  const response = await post(member, name, value);
  assert.equal(response.status, 200, await response.text());
}
