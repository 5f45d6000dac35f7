import type { LockLostError } from '@lockstep/client';
import { GRACE_MS_MAX, MARGIN } from '../job/job.ts';

export type Say = (text: string) => void;
export type Loss = Pick<LockLostError, 'message' | 'reason'>;

/** A lock that is renewed until it is released. */
export interface Held {
  readonly token: number;
  /** Fires with a `Loss`, early enough for SIGTERM and then SIGKILL. */
  readonly signal: AbortSignal;
  /** The time of `monotonicMs` by which the command must be dead, unless a renewal comes. */
  killAtMs(): number;
  /** Never rejects. */
  release(): Promise<void>;
}

/** `--wait` ran out. The message says what failed. It is empty if another client held the lock. */
export class WaitOver extends Error {}

/** The time from SIGTERM to SIGKILL. */
export const graceOf = (ttlMs: number): number => Math.min(ttlMs / 5, GRACE_MS_MAX);

/** With this margin, a hold's signal leaves time for SIGTERM and then SIGKILL. */
export const marginOf = (ttlMs: number): number => graceOf(ttlMs) + ttlMs * MARGIN;
