import type { ServerInterceptingCall, ServerInterceptor } from '@grpc/grpc-js';
import { REFUSALS } from '../grpc/status.ts';
import { withGraceMs } from '../grpc/timeout.ts';

/** grpc-js has no setting for its timer, and clears this private field when the call ends. */
interface TimedCall {
  deadlineTimer: NodeJS.Timeout | null;
}

/** Ends a call as late as the built-in server does. It must be the first interceptor. */
export const postponeDeadline: ServerInterceptor = (_method, call) => {
  const timed = call as unknown as TimedCall;
  if (timed.deadlineTimer) {
    const { code, message: details } = REFUSALS.tooLate;
    const ms = withGraceMs(Number(call.getDeadline()) - Date.now());
    clearTimeout(timed.deadlineTimer);
    timed.deadlineTimer = setTimeout(() => call.sendStatus({ code, details }), ms);
  }
  return call as ServerInterceptingCall;
};
