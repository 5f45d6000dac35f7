import { waitFor } from '../async/wait.ts';
import { TXN } from '../etcd.ts';
import type { Context } from './context.ts';
import { type Lease, RETRY_PAUSE_MS } from './lease.ts';

/**
 * Deletes the keys of a contender that has left, for as long as others renew its retired lease.
 * They would block their locks for that long. `mayReturn`: an unanswered request may yet put them.
 */
export async function sweep(
  { connection, watches }: Context,
  { abandoned: signal }: Lease,
  keys: readonly Buffer[],
  mayReturn: boolean,
): Promise<void> {
  const success = keys.map((key) => ({ delete: { key } }));
  while (!signal.aborted) {
    try {
      const after = (await connection.call(TXN, { success }, { signal })).header.revision;
      if (!mayReturn) return;
      await waitFor(Infinity, signal, (wake) =>
        keys.map(
          (key) =>
            watches.add({ range: { key }, after, onEvents: () => wake(), onEnd: wake }).cancel,
        ),
      );
    } catch {
      await waitFor(RETRY_PAUSE_MS, signal).catch(() => undefined);
    }
  }
}
