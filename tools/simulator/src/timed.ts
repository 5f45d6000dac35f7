import { CONSUL_SESSION_LEASE } from '@lockstep/adapter-consul';
import { LeaseKind } from '@lockstep/model';
import { REDIS } from './invariants/registers.ts';
import type { SimNode } from './node.ts';

const KINDS = [...Object.values(LeaseKind), CONSUL_SESSION_LEASE].filter(
  (kind) => kind !== LeaseKind.Member,
);

/** The member's leases and Redis keys that have a deadline. */
export function timedOf({ replica }: SimNode): string[] {
  const found: string[] = [];
  if (replica === undefined) return found;
  for (const kind of KINDS) {
    for (const { id, deadline } of replica.state.leases(kind)) {
      // The lease of a member's subscriptions has no deadline: it ends with the incarnation.
      if (deadline === 0) continue;
      found.push(`lease ${kind}:${id} till ${deadline}`);
    }
  }
  replica.state.scan(REDIS, (key, { deadline }) => {
    if (deadline > 0) found.push(`${key} till ${deadline}`);
    return true;
  });
  return found;
}
