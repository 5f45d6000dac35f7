import type { Leadership } from '../api.ts';
import { onAbort } from '../async/wait.ts';
import { isRefusal } from '../connection/failure.ts';
import { ClientClosedError, type ClientError, UnreachableError } from '../errors.ts';
import { NO_SPACE } from '../etcd.ts';
import type { LeaderHold } from './election.ts';

type Work = (leadership: Leadership) => unknown;

const FULL_PAUSE_MS = 1000;

/** Runs `work` in each term, until it ends by itself, `stop` fires or the client closes. */
export async function lead(
  name: string,
  campaign: (pauseMs: number) => Promise<LeaderHold>,
  work: Work,
  stop: AbortSignal | undefined,
): Promise<void> {
  let obstacle: ClientError | undefined;
  for (;;) {
    let hold: LeaderHold;
    try {
      hold = await campaign(isRefusal(obstacle, NO_SPACE) ? FULL_PAUSE_MS : 0);
    } catch (error) {
      if (stop?.aborted || error instanceof ClientClosedError) return;
      if (!(error instanceof UnreachableError || isRefusal(error, NO_SPACE))) throw error;
      if (error.code !== obstacle?.code) warn(name, error);
      obstacle = error;
      continue;
    }
    obstacle = undefined;
    if (await runTerm(hold, work, stop)) return;
  }
}

function warn(name: string, { message }: ClientError): void {
  const text = `Cannot campaign for ${JSON.stringify(name)}, and will keep trying: ${message}`;
  process.emitWarning(text, { code: 'LOCKSTEP_CAMPAIGN' });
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
