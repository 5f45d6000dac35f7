// Applies `--wait` to an etcd port that does not answer. The client's own `wait` limits only the
// time in a queue. A plain timer would not do: `--wait 1ms` must still take a free lock.
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Diagnostics } from '@lockstep/client';
import { setLongTimer } from '@lockstep/replica/node/ports';
import { monotonicMs } from '../../../client/deadline.ts';
import { WaitOver } from './held.ts';

/** The address may be wrong. Scripts take exit code 75 for a busy lock, so this one gives 1. */
class NeverAnswered extends Error {}

/**
 * Calls `giveUp` when `endMs` has passed, and each endpoint has failed since the last answer.
 * Returns a function that ends the watch.
 */
export function watchOutage(
  endpoints: string,
  endMs: number,
  giveUp: (error: WaitOver | NeverAnswered) => void,
): () => void {
  const count = endpoints.match(/[^\s,]+/g)?.length;
  const failures = new Set<string>();
  let failuresInARow = 0;
  let hasAnswered = false;
  let cancel = (): void => undefined;
  const onFailover = (message: unknown): void => {
    const { endpoint, reason } = message as Diagnostics['failover'];
    failures.add(`${endpoint}: ${reason}`);
    // The client takes the endpoints in turn. A refused login is thrown before the timer can fire.
    if (++failuresInARow !== count) return;
    cancel = setLongTimer(endMs - monotonicMs(), () => {
      const causes = [...failures].join('; ');
      if (hasAnswered) giveUp(new WaitOver(causes));
      else giveUp(new NeverAnswered(`no etcd address answered within --wait: ${causes}`));
    });
  };
  const onConnect = (): void => {
    cancel();
    hasAnswered = true;
    failures.clear();
    failuresInARow = 0;
  };
  subscribe('lockstep:failover', onFailover);
  subscribe('lockstep:connect', onConnect);
  return () => {
    cancel();
    unsubscribe('lockstep:failover', onFailover);
    unsubscribe('lockstep:connect', onConnect);
  };
}
