// Sees and ends a program's lock from outside, as an administrator would.
import type { Lock, LockList } from '../../../packages/admin/src/api.ts';
import type { MemberPorts } from '../../support/cluster.ts';

export interface Observer {
  heldTokens(): Promise<number[]>;
  waiters(): Promise<number | undefined>;
  /** Deletes the holder's key, and leaves its lease. */
  release(): Promise<unknown>;
}

export async function post(port: number, path: string, body: object): Promise<unknown> {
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
    if (!reply.ok) throw new Error(await reply.text());
    return ((await reply.json()) as LockList).locks.filter((one) => one.protocol === protocol);
  };
  return {
    heldTokens: async () => (await held()).map(({ token }) => token),
    waiters: async () => (await held())[0]?.waiters,
    async release() {
      const { name, token } = (await held())[0]!;
      return post(admin, '/api/unlock', { name, protocol, token });
    },
  };
}
