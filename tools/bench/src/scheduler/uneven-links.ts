import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Relay } from '../../../../test/support/relay.ts';
import type { OpenNetwork } from '../headline/networks.ts';
import { peerPorts } from '../processes.ts';

const RELAY_OFFSET = 9;

/** Delays each chunk by 1 to `delayMsMax`, and keeps their order. */
function carry(from: Socket, to: Socket, delayMsMax: number): void {
  let delivered = Promise.resolve();
  from.on('close', () => to.destroy());
  from.on('data', (chunk) => {
    const due = sleep(1 + Math.random() * (delayMsMax - 1));
    delivered = Promise.all([delivered, due]).then(() => void to.write(chunk));
  });
}

/** For the cluster whose ports start at `base`. */
export async function openUnevenLinks(base: number, delayMsMax: number): Promise<OpenNetwork> {
  const reach = (port: number): number => port + RELAY_OFFSET;
  const open = (port: number): Promise<Relay> =>
    Relay.open(
      (near, relay) => {
        const far = relay.connect(port);
        carry(near, far, delayMsMax);
        carry(far, near, delayMsMax);
      },
      { port: reach(port) },
    );
  const relays = await Promise.all(peerPorts(base).map(open));
  return {
    reach,
    async close() {
      for (const relay of relays) relay.close();
    },
  };
}
