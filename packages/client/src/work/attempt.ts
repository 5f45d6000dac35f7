// One call of the work of a job or a partition, and how it has ended.
import { inspect } from 'node:util';
import type { Signal } from '../async/trigger.ts';
import { type Cleanup, onAbort } from '../async/wait.ts';
import type { LockLostError } from '../errors.ts';
import type { KeyHold } from '../recipes/hold.ts';

export const ERROR_LENGTH_MAX = 500;

export interface Ending {
  readonly outcome: 'succeeded' | 'failed' | 'stopped' | 'lost';
  /** What the work has returned or thrown. */
  readonly result?: unknown;
}

const isLoss = ({ reason }: AbortSignal): boolean =>
  reason?.reason === 'removed' || reason?.reason === 'unconfirmed';

export const stepDownOn = (signal: Signal, hold: KeyHold): Cleanup =>
  onAbort(signal, () => hold.on('step-down', 'step-down'));

export function onLoss({ signal }: KeyHold, listener: (error: LockLostError) => void): void {
  onAbort(signal, () => isLoss(signal) && listener(signal.reason));
}

/** Work can throw any value. */
export function messageOf(error: unknown): string {
  const { message, name } = (error ?? {}) as Partial<Error>;
  const texts = [error, message, name].filter((one) => typeof one === 'string');
  return texts.find((text) => text !== '') ?? inspect(error);
}

/**
 * The outcome depends on what the work was told. A hold's getters read the clock, so the signals
 * are taken first: work that blocks the event loop beyond the TTL and then returns has succeeded.
 */
export async function attempt(hold: KeyHold, offer: KeyHold, work: () => unknown): Promise<Ending> {
  const { signal, stopping } = hold;
  const interrupted = (by: AbortSignal): Ending | undefined =>
    by.aborted && by.reason.reason !== 'released'
      ? { outcome: isLoss(signal) ? 'lost' : 'stopped' }
      : undefined;
  // Work that returned at once on such a signal would count as done.
  const early = interrupted(stopping) ?? interrupted(offer.stopping);
  if (early) return early;
  try {
    const result = await work();
    return { outcome: 'succeeded', result, ...interrupted(signal) };
  } catch (result) {
    return { outcome: 'failed', result, ...interrupted(stopping) };
  }
}
