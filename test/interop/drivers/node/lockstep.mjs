// Our own Node.js client. ../libraries.ts describes the calls.
import { once } from 'node:events';
import { setTimeout as pass } from 'node:timers/promises';
import { connect } from '@lockstep/client';
import { LEASE_MS, LIMIT_MS, steps } from './driver.mjs';

// The client gives the first member a third of its timeout.
const open = (addresses) =>
  connect({ endpoints: addresses.split(','), timeout: LIMIT_MS && 3 * LIMIT_MS });

export const RECIPES = {
  async lock(addresses, { report }) {
    const client = await open(addresses);
    let hold;
    return {
      async acquire(key) {
        hold = await client.lock(key, { ttl: LEASE_MS, wait: LIMIT_MS });
      },
      token: () => report('token', hold.token),
      async release() {
        const wasHeld = !hold.signal.aborted;
        await hold.release().catch((error) => wasHeld && Promise.reject(error));
        return wasHeld;
      },
    };
  },

  async lead(addresses, { id, name, report }) {
    const client = await open(addresses);
    const lead = async ({ signal }) => {
      await once(signal, 'abort');
      report('lost-hold', signal.reason);
    };
    client.lead(name, { value: id }, lead).catch((error) => report('error', error));
    return steps(async () => {
      while ((await client.leader(name)) === null) await pass(100);
    });
  },
};
