import type { Clock } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { gateOf } from '@lockstep/tenants';
import type { TenantDetail } from './api.ts';

type SecretUse = NonNullable<TenantDetail['secretUse']>[number];

/** What this member knows of the secrets with these ids. */
export function ownSecretUse(replica: Replica, clock: Clock, ids: readonly number[]): SecretUse[] {
  const { secretUse } = gateOf(replica, clock);
  const clients = [...replica.clients.all()];
  return ids.map((id) => {
    const connections = clients.filter(({ secretId }) => secretId === id).length;
    const lastUsedAt = connections > 0 ? clock.wallMs() : (secretUse.leftAt(id) ?? null);
    return { id, connections, lastUsedAt, knownSince: secretUse.since };
  });
}

/** Adds up two members' answers about the same ids. */
export const addSecretUse = (a: readonly SecretUse[], b: readonly SecretUse[]): SecretUse[] =>
  a.map(({ id, connections, lastUsedAt, knownSince }, at) => ({
    id,
    connections: connections + b[at]!.connections,
    lastUsedAt: Math.max(lastUsedAt ?? 0, b[at]!.lastUsedAt ?? 0) || null,
    knownSince: Math.max(knownSince, b[at]!.knownSince),
  }));
