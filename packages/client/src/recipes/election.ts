// An election is a lock whose key holds the leader's value. To ask for a step-down, a client writes
// that key again unchanged. This needs no other key or permission, and frees nothing: the leader
// sees a version that it did not write, stops its work, and releases.
import type { Leader, Leadership } from '../api.ts';
import { Latest } from '../async/latest.ts';
import { Limiter } from '../async/limiter.ts';
import { onAbort } from '../async/wait.ts';
import { RefusedError } from '../errors.ts';
import { createdAt, hasVersion, type KeyValue, OLDEST_FIRST, RANGE, TXN } from '../etcd.ts';
import { KeyCache, type Snapshot } from '../streams/key-cache.ts';
import { type Claim, checkValue, queueOf } from './claim.ts';
import type { Grant } from './contender.ts';
import type { Context } from './context.ts';
import { KeyHold } from './hold.ts';

export class LeaderHold extends KeyHold implements Leadership {
  readonly #proclamations = new Limiter(1);
  #value: Buffer;

  constructor(context: Context, claim: Claim, grant: Grant) {
    super(context, claim, grant);
    this.#value = grant.own[0]!.value;
  }

  async proclaim(value: string): Promise<void> {
    const bytes = Buffer.from(checkValue('value', value));
    await this.#proclamations.run(this.ended, () => this.#write(bytes));
  }

  /** Comparing the version makes a repeated or delayed attempt harmless. */
  async #write(value: Buffer): Promise<void> {
    const [key, signal] = [this.keys[0]!, this.ended];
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
      if (!(error instanceof RefusedError)) throw this.end('unconfirmed');
      this.version -= 1;
      throw error;
    });
    if (!reply.succeeded) {
      const own = reply.responses[0]!.range!.kvs[0];
      this.checkKey(own);
      if (!own?.value.equals(value)) this.end('step-down');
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
  signal: AbortSignal,
): Promise<KeyValue | undefined> {
  const request = { ...queueOf(name), ...OLDEST_FIRST, limit: 1 };
  return (await connection.call(RANGE, request, { signal })).kvs[0];
}

export async function requestStepDown(
  context: Context,
  name: string,
  signal: AbortSignal,
): Promise<Leader | null> {
  const leader = await readLeaderKey(context, name, signal);
  if (leader === undefined) return null;
  const { key, createRevision } = leader;
  const compare = [createdAt({ key }, createRevision)];
  const success = [{ put: { key, ignoreValue: true, ignoreLease: true } }];
  await context.connection.call(TXN, { compare, success }, { signal });
  return leaderOf(leader);
}

function oldest({ kvs }: Snapshot): Leader | null {
  let first = kvs[0];
  for (const kv of kvs) if (kv.createRevision < first!.createRevision) first = kv;
  return leaderOf(first);
}

export async function* followLeaders(
  context: Context,
  name: string,
  first: Snapshot,
  signal: AbortSignal | undefined,
): AsyncGenerator<Leader | null> {
  const latest = new Latest(oldest(first));
  const cache = new KeyCache(context, queueOf(name), first, (snapshot) => {
    const [before, now] = [latest.value, oldest(snapshot)];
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
