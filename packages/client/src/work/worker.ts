// What `schedule` and `share` have in common: an instance checks its offer, holds it, and offers
// itself again after a loss.
import { randomUUID } from 'node:crypto';
import type { RecipeOptions } from '../api.ts';
import { checkName, checkOptions } from '../arguments.ts';
import { type Signal, Trigger } from '../async/trigger.ts';
import { onAbort, settled, waitFor } from '../async/wait.ts';
import { type Failure, isRefusal, refusalOf, status } from '../connection/failure.ts';
import {
  ClientClosedError,
  RefusedError,
  UnknownOutcomeError,
  UnreachableError,
} from '../errors.ts';
import { CHECK_OFFER, NO_SPACE } from '../etcd.ts';
import { type Claim, lockClaim, type Rider } from '../queue/claim.ts';
import type { Context } from '../queue/context.ts';
import type { KeyHold } from '../recipes/hold.ts';
import { messageOf, onLoss, stepDownOn } from './attempt.ts';
import { type Offer, ordersAt } from './offer.ts';

export const PAUSE_MS = 1000;

export interface WorkClient {
  readonly context: Context;
  /** A hold with the signals of `withLock`. An offer stays out of the status and the telemetry. */
  hold(claim: Claim, signal: Signal, isOffer: boolean): Promise<KeyHold>;
  /** Runs `task` with a signal that also fires when the client closes, which then waits for it. */
  untilClosed(signal: Signal | undefined, task: (stop: Signal) => Promise<void>): Promise<void>;
}

export class Worker {
  /** Fires with the caller's signal, and when the client closes. */
  readonly stop: Trigger = new Trigger();
  readonly client: WorkClient;
  readonly name: string;
  /** That of a run's lock, with the caller's `ttl`, `margin` and `owner`. */
  readonly claim: Claim;
  readonly #kind: 'Job' | 'Group';
  readonly #signal: Signal | undefined;
  readonly #fields: object;
  #lastWarning = '';

  /** The options in `offered` go into the offer, and the cluster checks their values. */
  constructor(
    client: WorkClient,
    kind: 'Job' | 'Group',
    name: string,
    options: RecipeOptions,
    offered: readonly string[],
  ) {
    checkOptions(options, [...offered, 'ttl', 'margin', 'owner', 'signal']);
    const { ttl, margin, owner, signal, ...fields } = options;
    this.client = client;
    this.name = checkName('name', name);
    this.claim = lockClaim([name], { ttl, margin, owner });
    this.#kind = kind;
    this.#signal = signal;
    const ofGroup = kind === 'Group' && { ttl: Math.ceil(this.claim.ttlMs), reports: true };
    this.#fields = { ...fields, owner: this.claim.value, ...ofGroup };
  }

  /** Calls `serve` with one offer after another, until `stop`. */
  async run<Fields>(serve: (offer: Offer<Fields>) => Promise<void>): Promise<void> {
    let running: Promise<never> | undefined;
    // A close waits for the holds, within their limits. It must not also wait for work that hangs.
    await this.client.untilClosed(this.#signal, async (signal) => {
      onAbort(signal, () => this.stop.abort(signal.reason));
      running = this.#keepOffering(serve);
      await settled(running, Infinity, signal).catch(() => undefined);
    });
    await running!.catch((error) => {
      if (!this.stop.aborted && !(error instanceof ClientClosedError)) throw error;
    });
  }

  async #keepOffering<Fields>(serve: (offer: Offer<Fields>) => Promise<void>): Promise<never> {
    const { client, stop } = this;
    const folder = `${this.name}.${this.#kind.toLowerCase()}/`;
    const value = JSON.stringify(this.#fields);
    await this.persist(stop, () => checkOffer(client.context, folder, value, stop));
    for (;;) {
      // With a new id, an order from before a loss gives this instance nothing.
      const id = randomUUID().slice(-17).replace('-', '');
      const claim = { ...this.claim, names: [`${folder}instances/${id}`], value };
      const hold = await this.persist(stop, () => client.hold(claim, stop, true));
      const stopListening = stepDownOn(stop, hold);
      onLoss(hold, (error) => this.warn('has lost its offer, and will make another', error));
      const key = `${folder}${this.#kind === 'Job' ? 'run/' : ''}to-${id}`;
      try {
        await serve({ id, hold, orders: ordersAt(client.context, key, hold) });
      } catch (error) {
        if (!hold.stopping.aborted) throw error;
      } finally {
        stopListening();
        await hold.release();
      }
    }
  }

  lock(name: string, signal: Signal, rider?: Rider): Promise<KeyHold> {
    const isRun = this.#kind === 'Job';
    const claim = { ...this.claim, names: Object.freeze([name]), rider, isRun };
    return this.persist(signal, () => this.client.hold(claim, signal, false));
  }

  /** Repeats `request` while the cluster is down or full. It tries once even after `stop`. */
  async persist<T>(stop: Signal, request: () => Promise<T>): Promise<T> {
    for (let isFirst = true; ; isFirst = false) {
      try {
        return await request();
      } catch (error) {
        const isOutage = error instanceof UnreachableError || error instanceof UnknownOutcomeError;
        if (!isOutage && !isRefusal(error, NO_SPACE)) throw error;
        if (isFirst) this.warn('keeps trying to reach the cluster', error);
        await waitFor(PAUSE_MS, stop);
      }
    }
  }

  /** Leaves out an exact repeat. The message of a loss has its token, so it never is one. */
  warn(text: string, error: unknown): void {
    const message = `${this.#kind} ${JSON.stringify(this.name)} ${text}: ${messageOf(error)}`;
    const code = `LOCKSTEP_${this.#kind.toUpperCase()}`;
    if (message !== this.#lastWarning) process.emitWarning(message, { code });
    this.#lastWarning = message;
  }
}

async function checkOffer(
  { connection }: Context,
  folder: string,
  offer: string,
  signal: Signal,
): Promise<void> {
  // Only a server that has etcd's methods can be said to lack this one.
  if (!connection.isEstablished) await connection.establish(signal);
  const put = { key: Buffer.from(folder), value: Buffer.from(offer) };
  await connection.call(CHECK_OFFER, { success: [{ put }] }, { signal, errorOf });
}

function errorOf({ code, details }: Failure): Error {
  const why = details.replace(/^lockstep: /, '');
  if (code === status.INVALID_ARGUMENT && why !== details) return new RangeError(why);
  if (code !== status.UNIMPLEMENTED) return refusalOf({ details: why });
  return new RefusedError(
    'This cluster cannot run jobs or groups. Upgrade all members to the version of this library, ' +
      'and finalize the upgrade. etcd cannot run them.',
  );
}
