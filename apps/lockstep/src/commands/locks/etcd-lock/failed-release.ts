import { subscribe } from 'node:diagnostics_channel';
import type { Diagnostics } from '@lockstep/client';

/** A hold's `release` never rejects. The client reports a failure on this channel instead. */
export function reportFailedReleases(ttlMs: number, say: (text: string) => void): void {
  const leaseMs = Math.ceil(ttlMs / 1000) * 1000;
  subscribe('lockstep:release', (message) => {
    const { name, outcome } = message as Diagnostics['release'];
    if (outcome === 'released') return;
    say(`could not release '${name}'; it expires within ${leaseMs} ms`);
  });
}
