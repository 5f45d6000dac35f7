// Sees and ends a program's lock from outside, as an administrator would.
import type { Lock, LockList } from '../../../packages/admin/src/api.ts';
import type { MemberPorts } from '../../support/cluster.ts';

export interface Observer {
  heldTokens(): Promise<number[]>;
  /** Deletes the holder's key, and leaves its lease. */
  release(): Promise<unknown>;
}

async function post(port: number, path: string, body: object): Promise<unknown> {
  const reply = await fetch(`http://127.0.0.1:${port}${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  if (!reply.ok) throw new Error(await reply.text());
  return reply.json();
}

export function listedLock({ admin }: MemberPorts, protocol: string): Observer {
  const held = async (): Promise<Lock[]> => {
    const reply = await fetch(`http://127.0.0.1:${admin}/api/locks`);
    return ((await reply.json()) as LockList).locks.filter((one) => one.protocol === protocol);
  };
  return {
    heldTokens: async () => (await held()).map(({ token }) => token),
    async release() {
      const { name, token } = (await held())[0]!;
      return post(admin, '/api/unlock', { name, protocol, token });
    },
  };
}

/** python-etcd3's lock is a plain key, which is not listed as a lock. */
export function etcdKey({ etcd }: MemberPorts, name: string): Observer {
  const request = { key: btoa(name) };
  return {
    async heldTokens() {
      const reply = await post(etcd, '/v3/kv/range', request);
      const { kvs = [] } = reply as { kvs?: { create_revision: string }[] };
      return kvs.map((key) => Number(key.create_revision));
    },
    release: () => post(etcd, '/v3/kv/deleterange', request),
  };
}
