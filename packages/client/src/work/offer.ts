// A held offer, and the orders with which the cluster answers it. See docs/internals/controller.md.
import { type Signal, Trigger } from '../async/trigger.ts';
import { onAbort, waitFor } from '../async/wait.ts';
import { RefusedError } from '../errors.ts';
import type { KeyValue } from '../etcd.ts';
import type { Context } from '../queue/context.ts';
import type { KeyHold } from '../recipes/hold.ts';
import { KeyCache } from '../streams/key-cache.ts';

export interface Order<Fields> {
  /** Undefined while the instance has no order. */
  readonly fields: Fields | undefined;
  readonly revision: number;
  /** Fires when this order has gone or changed. */
  readonly outdated: Signal;
}

export interface Offer<Fields> {
  readonly id: string;
  readonly hold: KeyHold;
  /** A slow loop skips to the newest order. It throws once `hold` is stopping. */
  readonly orders: AsyncIterable<Order<Fields>>;
}

export async function* ordersAt<Fields>(
  context: Context,
  key: string,
  hold: KeyHold,
): AsyncGenerator<Order<Fields>> {
  let stored: KeyValue | undefined;
  let outdated = new Trigger();
  const none = { kvs: [], revision: hold.token };
  const cache = new KeyCache(context, { key: Buffer.from(key) }, none, ({ kvs: [kv] }) => {
    if (kv?.modRevision === stored?.modRevision) return;
    stored = kv;
    outdated.abort();
  });
  try {
    for (; ; outdated = new Trigger()) {
      const fields = stored && JSON.parse(stored.value.toString());
      if (fields?.refused !== undefined) throw new RefusedError(fields.refused);
      yield { fields, revision: stored?.modRevision ?? 0, outdated };
      await waitFor(Infinity, hold.stopping, (wake) => [onAbort(outdated, wake)]);
    }
  } finally {
    cache.close();
  }
}
