import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Relay } from '../../../../test/support/relay.ts';

/** Delays each chunk by 1 to `delayMsMax`, and keeps their order. */
function carry(from: Socket, to: Socket, delayMsMax: number): void {
  let delivered = Promise.resolve();
  from.on('close', () => to.destroy());
  from.on('data', (chunk) => {
    const due = sleep(1 + Math.random() * (delayMsMax - 1));
    delivered = Promise.all([delivered, due]).then(() => void to.write(chunk));
  });
}

/** Returns the port of a relay to `port`. It closes with the signal. */
export async function openUnevenLink(
  port: number,
  delayMsMax: number,
  signal: AbortSignal,
): Promise<number> {
  function serve(near: Socket, relay: Relay): void {
    const far = relay.connect(port);
    carry(near, far, delayMsMax);
    carry(far, near, delayMsMax);
  }
  return (await Relay.open(serve, { signal })).port;
}
