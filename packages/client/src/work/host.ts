// What jobs and groups need from the client, and how they get through an outage.
import type { Client, LockOptions } from '../api.ts';
import type { Signal } from '../async/trigger.ts';
import { waitFor } from '../async/wait.ts';
import { isRefusal } from '../connection/failure.ts';
import { UnknownOutcomeError, UnreachableError } from '../errors.ts';
import { NO_SPACE } from '../etcd.ts';
import type { KeyHold } from '../recipes/hold.ts';

export const PAUSE_MS = 1000;

export interface Host {
  readonly keys: Pick<Client, 'entry' | 'list' | 'put' | 'config'>;
  /** A hold with the signals of `withLock`, which the caller releases. */
  hold(name: string, options: LockOptions): Promise<KeyHold>;
  /** Fires with the caller's signal, and when the client closes. */
  readonly stop: AbortSignal;
  /** The caller's `ttl`, `margin` and `owner`. */
  readonly terms: Pick<LockOptions, 'ttl' | 'margin'> & { readonly owner: string };
  warn(text: string, error?: unknown): void;
}

const passes = (error: unknown): boolean =>
  error instanceof UnreachableError ||
  error instanceof UnknownOutcomeError ||
  isRefusal(error, NO_SPACE);

/** Repeats `request` while the cluster is down or full. It makes one attempt even after `stop`. */
export async function persist<T>(host: Host, stop: Signal, request: () => Promise<T>): Promise<T> {
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await request();
    } catch (error) {
      if (!passes(error)) throw error;
      if (isFirst) host.warn('keeps trying to reach the cluster', error);
      await waitFor(PAUSE_MS, stop);
    }
  }
}

export const isWhole = (value: unknown): value is number => Number.isSafeInteger(value);

/** Undefined if the bytes are not JSON. */
export function jsonOf<T>(bytes: Buffer): Partial<T> | undefined {
  try {
    return JSON.parse(bytes.toString()) ?? undefined;
  } catch {
    return undefined;
  }
}
