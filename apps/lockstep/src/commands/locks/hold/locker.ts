// Takes one name at one port. For a joint hold, the member adds the other protocol's lock.

import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { type Client, type HoldOptions, JOINT_OWNER } from '@lockstep/client';
import { monotonicMs } from '../../../client/deadline.ts';
import { connectWith, createClientWith } from '../../../client/etcd-client.ts';
import { holdInEtcd, reportFailedReleases } from './etcd-hold.ts';
import { watchOutage } from './etcd-outage.ts';
import { type Claim, type Held, WaitOver } from './held.ts';
import { explainJointRefusal } from './joint-refusal.ts';
import { refuseLockOfRun } from './lock-of-run.ts';
import { awaitTurn, holdInRedis } from './redis-hold.ts';
import type { Target } from './target.ts';

export interface OwnedHold extends Held {
  readonly owner: string;
}

const THIS_PROCESS = `${hostname()}:${process.pid}`;

export class Locker {
  readonly #claim: Claim;
  readonly #target: Target;
  readonly #etcd: Client | undefined;

  private constructor(claim: Claim, target: Target, client?: Client) {
    this.#claim = claim;
    this.#target = target;
    this.#etcd = client;
  }

  static async open(claim: Claim, target: Target): Promise<Locker> {
    refuseLockOfRun(claim.name, target);
    if (target.port === 'redis') {
      // Nested commands inherit the name, so that `doctor` takes them for one worker.
      process.env.LOCKSTEP_WORKER ||= THIS_PROCESS;
      return new Locker(claim, target);
    }
    reportFailedReleases(claim.ttlMs, claim.say);
    // `take` applies `--wait`. Without one, a wrong address must not be tried for ever.
    const connect = Number.isFinite(claim.endMs) ? createClientWith : connectWith;
    return new Locker(claim, target, await connect(target.etcd));
  }

  /** Throws `WaitOver` if the name is not free in time, or the members stop answering. */
  async take(signal: AbortSignal): Promise<OwnedHold> {
    try {
      do {
        const owner = `${THIS_PROCESS}:${randomUUID()}`;
        const held = await this.#attempt(owner, signal);
        if (held !== undefined) return { ...held, owner };
        signal.throwIfAborted();
      } while (monotonicMs() < this.#claim.endMs);
    } catch (error) {
      throw this.#target.isJoint ? explainJointRefusal(error, this.#claim.name) : error;
    }
    throw new WaitOver();
  }

  async close(): Promise<void> {
    await this.#etcd?.close();
  }

  /** Returns undefined if the time ran out, or the lock was lost before it could be used. */
  async #attempt(owner: string, signal: AbortSignal): Promise<Held | undefined> {
    const [claim, target] = [this.#claim, this.#target];
    const { name, ttlMs, endMs, value } = claim;
    if (target.port === 'redis') {
      const waitMs = Number.isFinite(endMs) ? Math.max(1, Math.ceil(endMs - monotonicMs())) : 0;
      const jointValue = target.isJoint ? (value ?? THIS_PROCESS) : undefined;
      const clientName = process.env.LOCKSTEP_WORKER!;
      const options = { ...target.redis, clientName, ttlMs, waitMs, jointValue };
      const held = await holdInRedis(name, owner, options, signal, claim.say);
      return held && target.isJoint ? awaitTurn(held, claim, signal) : held;
    }
    const joint = target.isJoint ? { [JOINT_OWNER]: owner } : {};
    const take = (options: HoldOptions) =>
      value === undefined
        ? this.#etcd!.lock(name, { ...options, ...joint, owner: THIS_PROCESS })
        : this.#etcd!.campaign(name, value, { ...options, ...joint });
    const outage = new AbortController();
    const stopWatching = watchOutage(target.etcd.endpoints, endMs, (error) => outage.abort(error));
    try {
      return await holdInEtcd(take, ttlMs, endMs, AbortSignal.any([signal, outage.signal]));
    } finally {
      stopWatching();
    }
  }
}
