import type { LockEvent } from '@lockstep/admin/api';
import { formatDuration } from './format.ts';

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
