import type { Leadership } from '../api.ts';
import { onAbort } from '../async/wait.ts';
import { ClientClosedError, UnreachableError } from '../errors.ts';
import type { LeaderHold } from './election.ts';

type Work = (leadership: Leadership) => unknown;

/** Runs `work` in each term, until it ends by itself, `stop` fires or the client closes. */
export async function lead(
  campaign: () => Promise<LeaderHold>,
  work: Work,
  stop: AbortSignal | undefined,
): Promise<void> {
  for (;;) {
    let hold: LeaderHold;
    try {
      hold = await campaign();
    } catch (error) {
      if (stop?.aborted || error instanceof ClientClosedError) return;
      if (error instanceof UnreachableError) continue;
      throw error;
    }
    if (await runTerm(hold, work, stop)) return;
  }
}

/** Returns whether the work ended by itself. After the signal, any error is its way to stop. */
async function runTerm(
  hold: LeaderHold,
  work: Work,
  stop: AbortSignal | undefined,
): Promise<boolean> {
  let wasStopped = true;
  let hasThrown = false;
  const running = hold.run(async () => {
    try {
      await work(hold);
    } catch (error) {
      hasThrown = true;
      // A fenced resource can notice a loss before this client does.
      if (!hold.signal.aborted) await hold.commit([]).catch(() => undefined);
      throw error;
    } finally {
      wasStopped = hold.signal.aborted && hold.signal.reason.reason !== 'released';
    }
  });
  const stopListening = onAbort(stop, () => hold.on('step-down', 'step-down'));
  await running.finally(stopListening).catch((error) => {
    if (hasThrown && !wasStopped) throw error;
  });
  return !wasStopped;
}
