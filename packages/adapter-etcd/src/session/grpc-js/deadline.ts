import type { ServerInterceptingCall, ServerInterceptor } from '@grpc/grpc-js';
import { TIMED_OUT } from '../grpc/status.ts';
import { withGraceMs } from '../grpc/timeout.ts';

/** grpc-js has no setting for its timer, and clears this private field when the call ends. */
interface TimedCall {
  deadlineTimer: NodeJS.Timeout | null;
}

/** Ends a late call as the built-in server does. It must be the first interceptor. */
export const postponeDeadline: ServerInterceptor = (_method, call) => {
  const timed = call as unknown as TimedCall;
  if (timed.deadlineTimer) {
    const { code, message: details } = TIMED_OUT;
    const leftMs = Number(call.getDeadline()) - Date.now();
    // grpc-js cuts the timeout to 32 bits, so one of 30 days is negative.
    const ms = withGraceMs(leftMs < -1000 ? Number.POSITIVE_INFINITY : leftMs);
    clearTimeout(timed.deadlineTimer);
    timed.deadlineTimer = setTimeout(() => call.sendStatus({ code, details }), ms);
  }
  return call as ServerInterceptingCall;
};
