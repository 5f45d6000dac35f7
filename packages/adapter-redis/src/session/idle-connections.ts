import { LeaseKind } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import type { ClientSession, ServerContext } from '../local/client-session.ts';
import { isForwarding } from '../state/forwarding.ts';
import { idleTimeout, keepAlive } from '../state/idle-timeout.ts';

interface Idleness {
  readonly seconds: number;
  /** What the socket had accepted at the last sweep. Redis counts a write as activity too. */
  readonly sentBytes: number;
}

/**
 * Redis's `timeout`. It counts its own sweeps instead of the time, because a member that has
 * stalled has not yet read what its clients sent meanwhile.
 */
export class IdleConnections {
  readonly #idleness = new WeakMap<ClientSession, Idleness>();
  #sweptMs = 0;

  /** Called several times a second. */
  sweep({ replica: { state }, clock, sessions }: ServerContext): void {
    const [lastMs, nowMs] = [this.#sweptMs, clock.monotonicMs()];
    const timeout = state.option(idleTimeout);
    // While forwarding, only the old Redis knows which clients wait.
    if (timeout === 0 || nowMs - lastMs < 1000 || isForwarding(state)) return;
    this.#sweptMs = nowMs;
    for (const session of [...sessions.values()]) {
      const before = this.#idleness.get(session);
      const sentBytes = session.flow.client.bytesOut - session.buffers.omem;
      const isIdle = session.activeMs < lastMs && before?.sentBytes === sentBytes;
      let seconds = isIdle ? before.seconds + 1 : 0;
      // A wait can last until just before the next sweep.
      if (isSpared(session, state)) seconds = -1;
      this.#idleness.set(session, { seconds, sentBytes });
      if (seconds >= timeout) session.destroy();
    }
  }
}

function isSpared(session: ClientSession, state: StateView): boolean {
  const listens = session.subscribed || session.monitoring || session.lockInterest.wantsTokens;
  if (listens || session.pending > 0 || session.mode === 'sentinel') return true;
  if (session.server.pause.waiting.has(session)) return true;
  return hasSessionLocks(session, state);
}

const hasSessionLocks = ({ id }: ClientSession, state: StateView): boolean =>
  (state.leaseById(LeaseKind.RedisConnection, BigInt(id))?.keyCount ?? 0) > 0;

const EARLY_PROBE_SECONDS = 30;

/**
 * Redis's `tcp-keepalive`. A vanished holder or waiter delays other clients, so it is probed early.
 * Any other client may be frozen for a while, as a serverless function is between its calls.
 */
export function keepAliveMs(session: ClientSession, isWaiting: boolean = session.blocked): number {
  const { state } = session.server.replica;
  const seconds = state.option(keepAlive);
  const delaysOthers = isWaiting || hasSessionLocks(session, state);
  return 1000 * (delaysOthers ? Math.min(seconds, EARLY_PROBE_SECONDS) : seconds);
}
