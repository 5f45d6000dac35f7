// Each client of a member that stops costs another member a TLS handshake. A thousand at once take
// longer than clients wait for one, so they try again and again, and their sessions expire.
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { Clock } from '@lockstep/model';

/** This many clients can reconnect together. */
const TOGETHER_MAX = 100;
const STEP_MS = 20;
/** 100 a second. On a slow core, a handshake with a certificate can take 8 ms. */
const CLIENTS_PER_STEP_MIN = 2;
/** With the rest of a shutdown, this fits into the 30 s that the chart and the unit allow. */
const SPREAD_MS_MAX = 20_000;

/** For all ports, because their handshakes compete for the same event loops. */
const dismissals = new Map<Socket, () => void>();

/** `dismiss` makes the client reconnect, and still answers the requests that have started. */
export function onDismissal(socket: Socket, dismiss: () => void): void {
  if (!(socket instanceof TLSSocket) || socket.destroyed) return;
  dismissals.set(socket, dismiss);
  socket.on('close', () => dismissals.delete(socket));
}

/**
 * Dismisses TLS clients a few at a time, until the rest can go together. The ports stay open, so
 * that a client which knows no other member is not without one for longer.
 */
export function dismissCrowd(clock: Clock, done: () => void): void {
  const crowd = [...dismissals.keys()].slice(TOGETHER_MAX);
  const endMs = clock.monotonicMs() + SPREAD_MS_MAX;
  function step(): void {
    const stepsLeft = Math.max(1, (endMs - clock.monotonicMs()) / STEP_MS);
    const count = Math.max(CLIENTS_PER_STEP_MIN, Math.ceil(crowd.length / stepsLeft));
    for (const socket of crowd.splice(0, count)) dismissals.get(socket)?.();
    if (crowd.length === 0) done();
    else clock.setTimer(STEP_MS, step);
  }
  step();
}
