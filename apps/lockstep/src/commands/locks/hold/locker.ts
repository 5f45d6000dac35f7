// Takes one name at the Redis port, the etcd port or both.
//
// With both, the order matters for the token. The Redis lock comes first, and the command gets the
// etcd lock's token. Say Redis grants 10 and etcd then 12. Earlier Redis holders had less than 10,
// and later ones are granted after our release. etcd's holders have their tokens in the order of
// its queue. So 12 is above every earlier holder of either lock, and below every later one.

import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { type Client, type HoldOptions, UnreachableError } from '@lockstep/client';
import { markOfEtcdHolder } from '@lockstep/model';
import { monotonicMs } from '../../../client/deadline.ts';
import { connectWith, createClientWith, type EtcdFlags } from '../../../client/etcd-client.ts';
import { checkForData } from './data-keys.ts';
import { holdInEtcd, reportFailedReleases } from './etcd-hold.ts';
import { NeverAnswered, watchOutage } from './etcd-outage.ts';
import { type Held, type Say, WaitOver } from './held.ts';
import { onlyRedisAdvice, type Ports, type RedisPort } from './ports.ts';
import { holdInRedis } from './redis-hold.ts';

export interface Claim {
  readonly name: string;
  readonly ttlMs: number;
  /** The time of `monotonicMs` at which `--wait` runs out. Infinite without a limit. */
  readonly endMs: number;
  /** For an election: what observers see as the leader. */
  readonly value?: string;
  readonly say: Say;
}

export interface OwnedHold extends Held {
  readonly owner: string;
}

const THIS_PROCESS = `${hostname()}:${process.pid}`;

export class Locker {
  readonly #claim: Claim;
  readonly #redis: RedisPort | undefined;
  readonly #endpoints: string;
  readonly #etcd: Client | undefined;

  private constructor(claim: Claim, { redis, etcd }: Ports, client: Client | undefined) {
    this.#claim = claim;
    this.#redis = redis;
    this.#endpoints = etcd?.endpoints ?? '';
    this.#etcd = client;
  }

  static async open(claim: Claim, { redis, etcd }: Ports): Promise<Locker> {
    reportFailedReleases(claim.ttlMs, claim.say);
    // `lock` waits out an outage at the Redis port, and `take` applies `--wait`. `elect` would
    // retry a wrong etcd address for ever, so it checks that now.
    const isLazy =
      (redis !== undefined && claim.value === undefined) || Number.isFinite(claim.endMs);
    const connect = async (flags: EtcdFlags): Promise<Client> =>
      isLazy ? createClientWith(flags) : connectWith(flags);
    const client = await (etcd &&
      connect(etcd).catch((error) => Promise.reject(explained(error, redis))));
    if (redis === undefined) return new Locker(claim, { etcd }, client);
    // Nested commands inherit the name, so that `doctor` takes them for one worker.
    process.env.LOCKSTEP_WORKER ||= THIS_PROCESS;
    const named = { ...redis, clientName: process.env.LOCKSTEP_WORKER };
    return new Locker(claim, { redis: named, etcd }, client);
  }

  /** Throws `WaitOver` if the name is not free in time, or the members stop answering. */
  async take(signal: AbortSignal): Promise<OwnedHold> {
    const { endMs } = this.#claim;
    const outage = new AbortController();
    const stopWatching = watchOutage(this.#endpoints, endMs, (error) =>
      outage.abort(explained(error, this.#redis)),
    );
    try {
      return await this.#repeatAttempts(AbortSignal.any([signal, outage.signal]));
    } finally {
      stopWatching();
    }
  }

  async close(): Promise<void> {
    await this.#etcd?.close();
  }

  async #repeatAttempts(signal: AbortSignal): Promise<OwnedHold> {
    const { endMs, value = THIS_PROCESS } = this.#claim;
    const mark = this.#redis && this.#etcd ? markOfEtcdHolder(Buffer.from(value)) : '';
    do {
      const owner = `${THIS_PROCESS}:${randomUUID()}${mark}`;
      const held = await this.#attempt(owner, endMs, signal);
      if (held !== undefined) return { ...held, owner };
      signal.throwIfAborted();
    } while (monotonicMs() < endMs);
    throw new WaitOver();
  }

  /** Returns undefined if the time ran out, or the Redis lock was lost while waiting for etcd's. */
  async #attempt(owner: string, endMs: number, signal: AbortSignal): Promise<Held | undefined> {
    const { name, ttlMs, value, say } = this.#claim;
    if (this.#redis === undefined) return this.#takeInEtcd(endMs, signal);
    const waitMs = Number.isFinite(endMs) ? Math.max(1, Math.ceil(endMs - monotonicMs())) : 0;
    const first = await holdInRedis(name, owner, { ...this.#redis, ttlMs, waitMs }, signal, say);
    if (first === undefined || this.#etcd === undefined) return first;

    const waiting = AbortSignal.any([signal, first.signal]);
    let held: Held | undefined;
    try {
      // A bridge makes the two one lock, so a second claim would wait for the first for ever.
      // etcd then shows our Redis hold as its leader.
      const ahead = await this.#etcd.leader(name, { signal: waiting });
      const isBridged = ahead?.token === first.token && ahead.value.startsWith('redis');
      if (ahead && !isBridged && value === undefined) {
        checkForData(await this.#etcd.list(`${name}/`, { signal: waiting }), this.#redis, say);
      }
      if (!isBridged) held = together(first, await this.#takeInEtcd(endMs, waiting));
      else if (value === undefined) held = first;
      if (!isBridged || held !== undefined) return held;
    } catch (error) {
      if (waiting.aborted) return undefined;
      throw explained(error, this.#redis);
    } finally {
      if (held === undefined) await first.release();
    }
    // Only an etcd key shows observers the leader's value, and lets them ask it to step down.
    return this.#takeInEtcd(endMs, signal);
  }

  #takeInEtcd(endMs: number, signal: AbortSignal): Promise<Held | undefined> {
    const { name, ttlMs, value } = this.#claim;
    const client = this.#etcd!;
    const take = (options: HoldOptions) =>
      value === undefined
        ? client.lock(name, { ...options, owner: THIS_PROCESS })
        : client.campaign(name, value, options);
    return holdInEtcd(take, ttlMs, endMs, signal);
  }
}

function together(first: Held, second: Held | undefined): Held | undefined {
  return (
    second && {
      token: second.token,
      signal: AbortSignal.any([first.signal, second.signal]),
      killAtMs: () => Math.min(first.killAtMs(), second.killAtMs()),
      release: async () => void (await Promise.all([first.release(), second.release()])),
    }
  );
}

/** The user may not know that the command needs the etcd port too. */
function explained(error: unknown, redis: RedisPort | undefined): unknown {
  if (redis !== undefined && error instanceof Error) {
    const cause = error.message.replace(/\.$/, '');
    const isOutage = [UnreachableError, WaitOver, NeverAnswered].some(
      (one) => error instanceof one,
    );
    const other = isOutage ? 'Set LOCKSTEP_ENDPOINTS' : 'Fix that';
    error.message = `the etcd lock failed: ${cause}. ${other}, or ${onlyRedisAdvice(redis)}.`;
  }
  return error;
}
