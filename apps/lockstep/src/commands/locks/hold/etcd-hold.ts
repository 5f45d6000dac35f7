// The lock that the client libraries and etcd's recipe take.
import { subscribe } from 'node:diagnostics_channel';
import {
  type Diagnostics,
  type Hold,
  type HoldOptions,
  LockBusyError,
  UnreachableError,
} from '@lockstep/client';
import { monotonicMs } from '../../../client/deadline.ts';
import { ETCD_TTL_MS } from '../../../client/etcd-ttl.ts';
import { MARGIN } from '../job/job.ts';
import { type Held, marginOf, type Say } from './held.ts';

/** Each lasts for the client's timeout. Together they match the Redis lock's 30 s. */
const OUTAGES_MAX = 3;

const leaseOf = (ttlMs: number): number =>
  Math.min(Math.max(ttlMs, ETCD_TTL_MS.min), ETCD_TTL_MS.max);

export const heldOf = (hold: Hold, ttlMs: number): Held => ({
  token: hold.token,
  signal: hold.signal,
  killAtMs: () => monotonicMs() + hold.expiresIn - ttlMs * MARGIN,
  release: () => hold.release(),
});

/** Returns undefined if the lock is not free by `endMs`. */
export async function holdInEtcd(
  take: (options: HoldOptions) => Promise<Hold>,
  ttlMs: number,
  endMs: number,
  signal: AbortSignal,
): Promise<Held | undefined> {
  const ttl = leaseOf(ttlMs);
  for (let outages = 1; ; outages++) {
    try {
      const wait = Math.max(1, Math.ceil(endMs - monotonicMs()));
      return heldOf(await take({ ttl, margin: marginOf(ttl), wait, signal }), ttl);
    } catch (error) {
      if (error instanceof LockBusyError) return undefined;
      const hasTime = outages < OUTAGES_MAX && monotonicMs() < endMs;
      if (!(error instanceof UnreachableError && hasTime)) throw error;
    }
  }
}

/** A hold's `release` never rejects. The client reports a failure on this channel instead. */
export function reportFailedReleases(ttlMs: number, say: Say): void {
  const leaseMs = Math.ceil(leaseOf(ttlMs) / 1000) * 1000;
  subscribe('lockstep:release', (message) => {
    const { name, outcome } = message as Diagnostics['release'];
    if (outcome === 'released') return;
    say(`could not release '${name}'; it expires within ${leaseMs} ms`);
  });
}
