import type { History } from '../../../packages/admin/src/api.ts';
import type { ChangeList } from '../../../packages/admin/src/changes/api.ts';
import type { Member } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';
import { body, Op } from '../../support/zookeeper.ts';
import { type Clients, PROTOCOLS, trackedPrefix } from './contents.ts';

/** Holds of every protocol that have ended, so that only the journal knows them. */
export async function writeEndedHolds(clients: Clients, part: string): Promise<void> {
  const { etcd, zookeeper, consul, call } = clients;
  await call(`LOCK ACQUIRE ${part}:released Größe EX 600`);
  await call(`LOCK RELEASE ${part}:released Größe`);
  await call(`SET ${part}:deleted ${'long'.repeat(50)} NX EX 600`);
  await call(`DEL ${part}:deleted`);
  await call(`LOCK ACQUIRE ${part}:expired worker-1 PX 100`);
  await until(async () => (await call(`LOCK TOKEN ${part}:expired worker-1`)) === null, 60_000);

  const lease = await etcd.grant(600);
  await etcd.put(`${part}/mutex/${lease.toString(16)}`, '', undefined, lease);
  await etcd.revoke(lease);

  await zookeeper.call(Op.create, body.create(`/${part}-mutex`, ''));
  await zookeeper.call(Op.create, body.create(`/${part}-mutex/lock-`, 'worker-1', 3));
  await zookeeper.call(Op.delete, body.delete(`/${part}-mutex/lock-0000000000`));

  const { ID } = await consul('PUT', 'session/create', '{"LockDelay":"0s"}');
  await consul('PUT', `kv/${part}/leader?acquire=${ID}`, 'worker-1');
  await consul('PUT', `session/destroy/${ID}`);
}

export async function readHistory({ ports }: Member): Promise<Omit<History, 'at' | 'missing'>> {
  const answer = await fetch(`http://127.0.0.1:${ports.admin}/api/history`);
  const { holds, events, gaps, more } = (await answer.json()) as History;
  return { holds, events, gaps, more };
}

/** The changes under each tracked prefix, by protocol and prefix. */
export async function readChanges({ ports }: Member): Promise<Record<string, ChangeList>> {
  const lists: Record<string, ChangeList> = {};
  for (const protocol of PROTOCOLS) {
    for (const prefix of ['early', 'late'].map((part) => trackedPrefix(protocol, part))) {
      const query = new URLSearchParams({ protocol, prefix });
      const answer = await fetch(`http://127.0.0.1:${ports.admin}/api/changes?${query}`);
      lists[`${protocol} ${prefix}`] = (await answer.json()) as ChangeList;
    }
  }
  return lists;
}
