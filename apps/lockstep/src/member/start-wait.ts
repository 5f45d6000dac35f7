import type { StartGate } from '@lockstep/listener';
import type { Clock, Timer } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { Closable } from './shutdown.ts';

const STEP_MS = 250;
/** Outlasts an election with a split vote. */
const NO_QUORUM_ELECTIONS = 3;
const NO_QUORUM_MS_MAX = 5000;
/** A member can reach a quorum and still never catch up, for example with a full disk. */
const CATCH_UP_MS_MAX = 60_000;

export interface StartWait {
  readonly gate: StartGate;
  readonly replica: Replica;
  readonly clock: Clock;
  readonly electionMs: number;
  warn(text: string): void;
}

/**
 * Opens the gate when the member has applied all that the cluster had committed. Without a quorum
 * it opens after a short wait, because status and local reads may be available nowhere else.
 * The waits count steps, so the time in which the member itself stalls is left out.
 */
export function openWhenCaughtUp({ gate, replica, clock, electionMs, warn }: StartWait): Closable {
  const noQuorumMsMax = Math.min(NO_QUORUM_ELECTIONS * electionMs, NO_QUORUM_MS_MAX);
  let waitedMs = 0;
  let noQuorumMs = 0;
  let timer: Timer | undefined;
  const open = (): void => {
    timer?.cancel();
    gate.open();
  };
  function step(): void {
    if (replica.inContact) noQuorumMs = 0;
    if (noQuorumMs >= noQuorumMsMax || waitedMs >= CATCH_UP_MS_MAX) {
      const why = replica.inContact ? 'has not caught up' : 'has no quorum';
      open();
      warn(`Accepting clients after ${waitedMs / 1000} s, although this member ${why}.`);
      return;
    }
    waitedMs += STEP_MS;
    noQuorumMs += STEP_MS;
    timer = clock.setTimer(STEP_MS, step);
    // Reads complete in order. With one at every step, the gate opens before a health check passes.
    replica.readIndex({ reached: open, failed: () => undefined });
  }
  step();
  return {
    close(done) {
      timer?.cancel();
      done();
    },
  };
}
