// An election is a lock whose key holds the leader's value. To ask for a step-down, a client writes
// that key again unchanged. This needs no other key or permission, and frees nothing: the leader
// sees a version that it did not write, stops its work, and releases.

import type { Leader, Leadership } from '../api.ts';
import { Latest } from '../async/latest.ts';
import { Limiter } from '../async/limiter.ts';
import type { Signal } from '../async/trigger.ts';
import { onAbort } from '../async/wait.ts';
import { RefusedError, UnreachableError } from '../errors.ts';
import { createdAt, hasVersion, type KeyValue, OLDEST_FIRST, RANGE, TXN } from '../etcd.ts';
import { checkValue, contendersIn, queueOf, WIDER } from '../queue/claim.ts';
import type { Context } from '../queue/context.ts';
import { KeyCache, readSnapshot, type Snapshot } from '../streams/key-cache.ts';
import { KeyHold } from './hold.ts';

export class LeaderHold extends KeyHold implements Leadership {
  readonly #proclamations = new Limiter(1);
  #value: Buffer = this.place.value;

  async proclaim(value: string): Promise<void> {
    const bytes = Buffer.from(checkValue('value', value));
    await this.#proclamations.run(this.ended, () => this.#write(bytes));
  }

  /** Comparing the version makes a repeated or delayed attempt harmless. */
  async #write(value: Buffer): Promise<void> {
    const [key, signal] = [this.place.keys[0]!, this.ended];
    signal.throwIfAborted();
    if (value.equals(this.#value)) return;
    const request = {
      compare: [createdAt({ key }, this.token), hasVersion(key, this.version)],
      success: [{ put: { key, value, ignoreLease: true } }],
      failure: [{ range: { key } }],
    };
    this.version += 1;
    const reply = await this.context.connection.call(TXN, request, { signal }).catch((error) => {
      // Without an answer the leader cannot know which value observers see.
      if (!(error instanceof RefusedError)) throw this.lose('unconfirmed');
      this.version -= 1;
      throw error;
    });
    if (!reply.succeeded) {
      const own = reply.responses[0]!.range!.kvs[0];
      this.place.read([own], reply.header.revision);
      if (!own?.value.equals(value)) this.lose('step-down');
      this.assertHeld();
    }
    this.#value = value;
  }
}

export function leaderOf(kv: KeyValue | undefined): Leader | null {
  return kv === undefined ? null : { value: kv.value.toString(), token: kv.createRevision };
}

export async function readLeaderKey(
  { connection }: Context,
  name: string,
  signal: Signal,
): Promise<KeyValue | undefined> {
  const queue = queueOf(name);
  for (let limit = 1; ; limit *= WIDER) {
    const request = { ...queue, ...OLDEST_FIRST, limit };
    const { kvs, more } = await connection.call(RANGE, request, { signal });
    const [leader] = contendersIn(queue, kvs);
    if (leader !== undefined || !more) return leader;
  }
}

export async function requestStepDown(
  context: Context,
  name: string,
  signal: Signal,
): Promise<Leader | null> {
  const leader = await readLeaderKey(context, name, signal);
  if (leader === undefined) return null;
  const { key, createRevision } = leader;
  const compare = [createdAt({ key }, createRevision)];
  const success = [{ put: { key, ignoreValue: true, ignoreLease: true } }];
  await context.connection.call(TXN, { compare, success }, { signal });
  return leaderOf(leader);
}

function oldest(name: string, snapshot: Snapshot): Leader | null {
  const kvs = contendersIn(queueOf(name), snapshot.kvs);
  let first = kvs[0];
  for (const kv of kvs) if (kv.createRevision < first!.createRevision) first = kv;
  return leaderOf(first);
}

/** Keeps trying while the cluster is unreachable. */
export async function readQueue(
  { connection }: Context,
  name: string,
  signal: Signal,
): Promise<Snapshot> {
  for (;;) {
    try {
      return await readSnapshot(connection, queueOf(name), signal);
    } catch (error) {
      if (!(error instanceof UnreachableError)) throw error;
    }
  }
}

export async function* followLeaders(
  context: Context,
  name: string,
  first: Snapshot,
  signal: Signal | undefined,
): AsyncGenerator<Leader | null> {
  const latest = new Latest(oldest(name, first));
  const cache = new KeyCache(context, queueOf(name), first, (snapshot) => {
    const [before, now] = [latest.value, oldest(name, snapshot)];
    if (now?.token !== before?.token || now?.value !== before?.value) latest.set(now);
  });
  const close = (): void => {
    context.closers.delete(close);
    cache.close();
    latest.end();
  };
  context.closers.add(close);
  const stopListening = onAbort(signal, close);
  try {
    yield* latest;
  } finally {
    stopListening();
    close();
  }
}
