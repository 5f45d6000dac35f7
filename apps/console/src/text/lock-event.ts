import type { LockEvent } from '@lockstep/admin/api';
import { formatDuration } from './format.ts';

/** What a lock event says besides its kind and owner. */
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
