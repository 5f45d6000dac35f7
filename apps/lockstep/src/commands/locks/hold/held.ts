import type { LockLostError } from '@lockstep/client';
import { GRACE_MS_MAX, MARGIN } from '../job/job.ts';

export type Say = (text: string) => void;
export type Loss = Pick<LockLostError, 'message' | 'reason'>;

export interface Claim {
  readonly name: string;
  readonly ttlMs: number;
  /** The time of `monotonicMs` at which `--wait` runs out. Infinite without a limit. */
  readonly endMs: number;
  /** For an election: what observers see as the leader. */
  readonly value?: string;
  readonly say: Say;
}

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
