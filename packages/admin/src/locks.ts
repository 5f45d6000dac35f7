import type { ServerResponse } from 'node:http';
import { setImmediate as nextIteration } from 'node:timers/promises';
import type { Sliced } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { LockRow } from '@lockstep/state-machine';
import { OneAtATime } from './one-at-a-time.ts';
import { inSlices } from './replica-calls.ts';
import { send, sendHeaders, sendSliced } from './send.ts';
import type { TenantCaller } from './tenants/tenant-scope.ts';

/** Locks of all protocols; `clusterMs` is the leader's present cluster time. */
export type ListLocks = (clusterMs: number) => LockRow[] | Sliced<LockRow[]>;

/**
 * Answers `/locks` in slices, one request at a time, so that only one list is in memory. A long
 * list is not a snapshot: each row was true at some moment during the request.
 */
export class LockListing {
  readonly #replica: Replica;
  readonly #listings = new OneAtATime();

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  answer(response: ServerResponse, list: ListLocks, tenant?: TenantCaller): void {
    this.#replica.readIndex({
      reached: ({ clusterMs }) => {
        sendHeaders(response);
        this.#listings
          .run(tenant, () => this.#send(response, list, clusterMs))
          .catch(() => response.destroy());
      },
      failed: (error) => send(response, 503, { error: error.message, hint: error.hint }),
    });
  }

  async #send(response: ServerResponse, list: ListLocks, clusterMs: number): Promise<void> {
    await nextIteration();
    if (response.destroyed) return;
    const listed = list(Math.max(clusterMs, this.#replica.state.time));
    const locks = Array.isArray(listed) ? listed : await inSlices({ response }, listed);
    await sendSliced(response, { locks });
  }
}
