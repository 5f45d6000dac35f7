import {
  type Change,
  Controller,
  type ControllerOptions,
  type Folder,
  type Now,
  type Settlement,
} from '@lockstep/controller';
import { type Clock, SINCE, type Timer } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { Failure } from '../../procedures/outcome.ts';
import type { TxnResult } from '../../procedures/txn.ts';
import { ETCD } from '../../state/keyspace.ts';
import type { WorkKeys } from '../../state/work-keys.ts';
import { encodeChange, workKeysOf } from './keys.ts';
import { WorkQuota } from './quota.ts';
import { WorkClock } from './work-clock.ts';

const TICK_MS = 1000;
/** Clients get the event loop after this much work, and the log after this many changes. */
const SLICE_MS = 4;
const SLICE_STEPS = 500;
const UNSETTLED_MAX = 100;

interface WorkRunnerOptions extends ControllerOptions {
  readonly replica: Replica;
  readonly clock: Clock;
}

function settlementOf(result: TxnResult | Failure): Settlement {
  if (result.kind === 'failure') return 'refused';
  return result.succeeded ? 'made' : 'outdated';
}

/**
 * Runs the controller of jobs and groups while this member leads, even if its etcd port is closed.
 * Close it with the member.
 */
export class WorkRunner {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #options: ControllerOptions;
  readonly #time: WorkClock;
  readonly #quota = new WorkQuota();
  /** A snapshot replaces it. */
  #index: WorkKeys | undefined;
  #controller: Controller | undefined;
  /** Only a cluster with jobs or groups pays for the subscription. */
  #unsubscribe: (() => void) | undefined;
  #tickTimer: Timer;
  #timer: Timer | undefined;
  #isSoon = false;
  #isClosed = false;

  constructor({ replica, clock, ...options }: WorkRunnerOptions) {
    this.#options = options;
    this.#replica = replica;
    this.#clock = clock;
    this.#time = new WorkClock(replica, clock);
    this.#tickTimer = clock.setTimer(0, this.#tick);
  }

  /** The time by which the controller goes. Undefined without jobs, or before members agree. */
  now(): Now | undefined {
    return this.#unsubscribe && this.#time.now();
  }

  close(done: () => void): void {
    this.#isClosed = true;
    this.#controller = undefined;
    this.#tickTimer.cancel();
    this.#timer?.cancel();
    this.#unsubscribe?.();
    done();
  }

  readonly #tick = (): void => {
    this.#tickTimer = this.#clock.setTimer(TICK_MS, this.#tick);
    if (this.#unsubscribe) this.#time.announce();
    this.#run();
  };

  readonly #soon = (): void => {
    if (this.#isSoon || this.#isClosed) return;
    this.#isSoon = true;
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(0, this.#run);
  };

  readonly #run = (): void => {
    this.#timer?.cancel();
    this.#isSoon = false;
    this.#follow();
    const [controller, now] = [this.#controller, this.now()];
    if (controller === undefined || now === undefined) return;
    const endAt = this.#clock.monotonicMs() + SLICE_MS;
    let stepsLeft = SLICE_STEPS;
    // A settled change calls again.
    if (controller.unsettled >= UNSETTLED_MAX) return;
    for (const [folder, change] of controller.steps(workKeysOf(this.#replica.state), now)) {
      if (change) this.#submit(controller, folder, change, now);
      if (--stepsLeft === 0 || this.#clock.monotonicMs() > endAt) break;
    }
    const waitMs = controller.waitMs(now);
    if (waitMs < TICK_MS && !this.#isSoon) this.#timer = this.#clock.setTimer(waitMs, this.#run);
  };

  /** Starts and ends the controller as the state and the member's role change. */
  #follow(): void {
    const replica = this.#replica;
    if (!replica.serving || replica.state.featureLevel < SINCE.controller) return;
    const index = replica.state.index<WorkKeys>(ETCD);
    if (index !== this.#index) [this.#index, this.#controller] = [index, undefined];
    index.listener = this.#changed;
    if (index.isEmpty) {
      this.#unsubscribe?.();
      [this.#unsubscribe, this.#controller] = [undefined, undefined];
      return;
    }
    if (this.#unsubscribe === undefined) this.#subscribe();
    if (replica.status().role !== 'leader') this.#controller = undefined;
    else this.#controller ??= new Controller(index, this.#options);
  }

  #subscribe(): void {
    this.#unsubscribe = this.#replica.subscribe({
      idle: true,
      transaction: () => undefined,
      skipped: this.#soon,
      changed: this.#soon,
      gossip: (from, topic, payload) => {
        if (this.#time.heard(from, topic, payload) && this.#controller) this.#soon();
      },
    });
    this.#time.announce();
  }

  readonly #changed: NonNullable<WorkKeys['listener']> = (key, subject, deleted) => {
    const { state } = this.#replica;
    const lease = subject !== undefined && deleted?.lease ? state.lease(deleted.lease) : undefined;
    const hasExpired = lease !== undefined && lease.deadline <= state.time;
    if (this.#controller?.changed(key, subject, hasExpired) ?? !this.#unsubscribe) this.#soon();
  };

  #submit(controller: Controller, folder: Folder, change: Change, now: Now): void {
    const release = this.#quota.reserve(this.#replica.state, folder, change);
    if (release === undefined) {
      controller.settled(folder, 'refused', now);
      return;
    }
    const settle = (settlement: Settlement): void => {
      release();
      controller.settled(folder, settlement, now);
      this.#soon();
    };
    this.#replica.submit(encodeChange(change, this.#replica.state.revision), {
      applied: (outcome) =>
        settle(
          outcome.kind === 'done' ? settlementOf(outcome.result as TxnResult | Failure) : 'refused',
        ),
      failed: () => settle('refused'),
    });
  }
}
