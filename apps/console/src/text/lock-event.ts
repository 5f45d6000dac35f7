import type { Hold, LockEvent } from '@lockstep/admin/api';
import { addressOf } from './client.ts';
import { formatDuration } from './format.ts';
import { formatTime } from './time.ts';

/** Stands for a digest, which differs between members and tells a reader nothing. */
export const VALUE_NOT_KEPT = 'value not kept';

/** The details of a lock event, other than its kind and owner. */
export function lockEventFacts({ token, waitedMs, heldMs, by, reason }: LockEvent): string {
  const facts = [
    token !== undefined && `token ${token}`,
    waitedMs !== undefined && waitedMs > 0 && `waited ${formatDuration(waitedMs)}`,
    heldMs !== undefined && `held ${formatDuration(heldMs)}`,
    by !== undefined && `by ${by}`,
    reason !== undefined && `“${reason}”`,
  ];
  return facts.filter(Boolean).join(' · ');
}

/** The details of a hold, other than its holder and the kind of its end. */
export function holdFacts({ token, client, queuedAt, grantedAt, end }: Hold, now: number): string {
  const facts = [
    `token ${token}`,
    client && addressOf(client),
    grantedAt &&
      queuedAt &&
      queuedAt < grantedAt &&
      `waited ${formatDuration(grantedAt - queuedAt)}`,
    grantedAt ? `from ${formatTime(grantedAt)}` : 'start unknown',
    grantedAt && end?.kind !== 'unknown' && `held ${formatDuration((end?.at ?? now) - grantedAt)}`,
    end?.lastRenewedAt && `last renewed ${formatTime(end.lastRenewedAt)}`,
    end?.cause,
    end?.by && `by ${end.by}`,
    end?.reason && `“${end.reason}”`,
  ];
  return facts.filter(Boolean).join(' · ');
}
