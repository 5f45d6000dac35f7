import { endOf, LeaseTable } from './lease-time.ts';
import type { Acquire, Operation, Release } from './operation.ts';
import type { Violation } from './verdict.ts';

export interface Grant {
  readonly token: number;
  readonly acquire: Acquire;
  /** No other client may be granted the lock before this time. */
  until: number;
  /** The answered release that ended it. */
  released: Release | undefined;
}

/** All grants of one lock, in the order of their tokens. */
export interface LockHistory {
  readonly grants: readonly Grant[];
  /** `earliest[i]` is the grant that was answered first among `grants[i]` and all later ones. */
  readonly earliest: readonly Grant[];
}

/** Groups grants by protocol and lock name. A token given to two owners is a violation. */
export function locksOf(
  operations: readonly Operation[],
  violations: Violation[],
): Map<string, LockHistory> {
  const byToken = new Map<string, Grant>();
  const leases = new LeaseTable(operations);
  for (const operation of operations) {
    if (operation.op !== 'acquire' || typeof operation.result !== 'number') continue;
    const name = nameOf(operation, operation.result);
    const former = byToken.get(name);
    if (former !== undefined && former.acquire.owner !== operation.owner) {
      const why = `token ${former.token} of lock ${operation.key} was given to two owners`;
      violations.push({ why, operations: [former.acquire, operation] });
    }
    byToken.set(name, {
      token: operation.result,
      acquire: operation,
      until: firstEnd(operation, leases),
      released: undefined,
    });
  }
  applyExtensions(operations, byToken);
  const byLock = new Map<string, Grant[]>();
  for (const grant of byToken.values()) {
    const lock = `${grant.acquire.door} ${grant.acquire.key}`;
    const own = byLock.get(lock);
    if (own === undefined) byLock.set(lock, [grant]);
    else own.push(grant);
  }
  return new Map([...byLock].map(([lock, grants]) => [lock, historyOf(grants)]));
}

/** The part of a grant that is known without its token. */
export type Holding = Pick<Grant, 'acquire' | 'until'>;

/** Grants whose client never learned the token. */
export function tokenlessOf(operations: readonly Operation[]): Holding[] {
  const leases = new LeaseTable(operations);
  return operations
    .filter((one): one is Acquire => one.op === 'acquire' && one.result === true)
    .map((acquire) => ({ acquire, until: firstEnd(acquire, leases) }));
}

const nameOf = ({ door, key }: Operation, token: number): string => `${door} ${key} ${token}`;

/** The earlier of the lease's end and the TTL's end. Infinite if the lock has neither. */
function firstEnd({ lease, ttlMs, call }: Acquire, leases: LeaseTable): number {
  const held = lease === undefined ? Number.POSITIVE_INFINITY : (leases.hold(lease)?.until ?? 0);
  const own = ttlMs === undefined ? Number.POSITIVE_INFINITY : endOf(call, ttlMs);
  return Math.min(held, own);
}

function applyExtensions(operations: readonly Operation[], byToken: Map<string, Grant>): void {
  const changes = operations.filter(({ op }) => op === 'extend' || op === 'release');
  for (const operation of changes) {
    if (operation.op !== 'extend' || operation.outcome !== 'ok' || !operation.result) continue;
    const grant = byToken.get(nameOf(operation, operation.token));
    if (grant === undefined) continue;
    grant.until = Math.max(grant.until, endOf(operation.call, operation.ttlMs));
  }
  for (const operation of changes) {
    if (operation.op !== 'release' || operation.outcome === 'fail') continue;
    const grant = byToken.get(nameOf(operation, operation.token));
    if (grant === undefined) continue;
    grant.until = Math.min(grant.until, operation.call);
    if (operation.result) grant.released = operation;
  }
}

function historyOf(unsorted: readonly Grant[]): LockHistory {
  const grants = [...unsorted].sort((a, b) => a.token - b.token);
  const earliest = [...grants];
  for (let i = grants.length - 2; i >= 0; i--) {
    const [grant, after] = [grants[i], earliest[i + 1]];
    if (grant === undefined || after === undefined) continue;
    if (after.acquire.return < grant.acquire.return) earliest[i] = after;
  }
  return { grants, earliest };
}
