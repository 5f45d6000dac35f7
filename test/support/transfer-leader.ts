import assert from 'node:assert';
import type { Cluster, Member } from './cluster.ts';
import { until } from './until.ts';

export async function transferLeader(cluster: Cluster, next: Member): Promise<void> {
  const { ports } = await cluster.leader();
  const response = await fetch(`http://127.0.0.1:${ports.admin}/members`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ action: 'transfer-leader', member: (await next.status())!.self.id }),
  });
  assert(response.ok, await response.text());
  await until(async () => (await cluster.leader()) === next, 30_000);
}
