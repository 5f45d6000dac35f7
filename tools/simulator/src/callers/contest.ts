import { etcdApi } from '@lockstep/adapter-etcd';
import { bytes } from '../workload/etcd-protocol-client.ts';
import { Caller } from './caller.ts';
import { type Belief, RECIPES } from './recipes.ts';
import type { Stage } from './stage.ts';
import type { Task } from './task.ts';

type RecipeName = keyof typeof RECIPES;

/** The member removes the claim of a caller that has gone. */
const CLEANED_UP: readonly RecipeName[] = ['lockService', 'campaign', 'lockCommand'];
const FREE_WITHIN_MS = 40_000;

/**
 * Callers that contend for one lock. OneBeliever: no two were granted it, and have neither begun to
 * release it nor outlived their lease. NoLockLeft: after the faults, each gets it once more.
 */
export class Contest {
  readonly #stage: Stage;
  readonly #name: RecipeName;
  readonly #beliefs = new Map<Caller, Belief>();

  constructor(stage: Stage, name: RecipeName) {
    this.#stage = stage;
    this.#name = name;
  }

  *run(): Task {
    const [stage, name] = [this.#stage, this.#name];
    const stream = stage.world.stream(name);
    for (let at = stream.between(2, 3); at > 0; at--) {
      const caller = new Caller(stage, `${name}-${at}`);
      caller.takeHabits(name === 'sessionLock' || name === 'znode');
      stage.run(caller.name, this.#contend(caller));
    }
    const canQuit = CLEANED_UP.includes(name) || name === 'mutex';
    if (!canQuit || stream.chance(0.5)) return;
    for (let at = 1; stage.world.nowMs < stage.settings.faultsMs; at++) {
      const caller = new Caller(stage, `${name}-once-${at}`);
      stage.run(caller.name, this.#tryOnce(caller));
      yield* stage.sleep(stream.exponential(700));
    }
  }

  *#contend(caller: Caller): Task {
    const { stage, stream } = caller;
    const { world, faults } = stage;
    const lock = yield* RECIPES[this.#name](caller, this.#name);
    let lastVisit = yield* caller.visit();
    for (let overMs = world.nowMs; ;) {
      const isLast = faults.areOver;
      if (!isLast) overMs = world.nowMs;
      if (world.nowMs > overMs + FREE_WITHIN_MS) {
        world.fail('NoLockLeft', `${caller.name} cannot get the lock after the faults`);
      }
      if (stream.chance(0.3)) yield* caller.aim();
      const belief = yield* lock.acquire();
      if (belief !== undefined) {
        // After a failure, the next hold outlasts the request that was given up.
        const hasFailed = lastVisit.failure !== undefined;
        lastVisit = yield* caller.visit();
        yield* this.#hold(caller, belief, stream.chance(hasFailed ? 0.8 : 0.2));
        // Some programs ignore a failed release, and lock again.
        const isReleased = (yield* lock.release()) !== undefined;
        if (!isReleased && (isLast || stream.chance(0.5))) yield* caller.insist(lock.release);
        if (isLast) return;
      }
      const isEager = lastVisit.failure !== undefined && stream.chance(0.6);
      if (!isEager) yield* stage.sleep(stream.exponential(400));
    }
  }

  *#hold(caller: Caller, belief: Belief, outlastsFault: boolean): Task {
    const { stage, stream, name } = caller;
    for (const [other, believes] of this.#beliefs) {
      if (believes() && belief()) {
        stage.world.fail('OneBeliever', `${name} is granted the lock that ${other.name} holds`);
      }
    }
    this.#beliefs.set(caller, belief);
    stage.oracle.count(`holds: ${this.#name}`);
    stage.oracle.count(`holds by way: ${caller.way}`);
    if (outlastsFault) yield* caller.aim();
    yield* stage.sleep(stream.exponential(30) + (outlastsFault ? stage.faults.remainingMs : 0));
    this.#beliefs.delete(caller);
    yield* caller.aim();
    yield* caller.flood();
  }

  /** Gives up after one attempt, and keeps its lease. */
  *#tryOnce(caller: Caller): Task {
    const { stage } = caller;
    const lock = yield* RECIPES[this.#name](caller, this.#name);
    yield* caller.aim();
    const visit = yield* caller.visit();
    const [replies, sentMs] = [visit.etcd?.replies, stage.world.nowMs];
    const belief = yield* lock.acquire();
    if (belief !== undefined) yield* this.#hold(caller, belief, false);
    if (belief !== undefined || !CLEANED_UP.includes(this.#name)) {
      yield* caller.insist(lock.release);
      return;
    }
    stage.oracle.count('claims abandoned');
    // A member cannot clean up what it has forgotten, or has granted before it saw the close.
    const isOnItsOwn = (): boolean =>
      !visit.member.isOpen ||
      (stage.forgotMs.get(visit.member) ?? -1) >= sentMs ||
      visit.etcd?.replies !== replies ||
      /^:/.test(`${visit.redis?.socket.lastWritten}`);
    while (this.#isContested()) {
      if (isOnItsOwn()) yield* caller.insist(lock.release);
      yield* stage.sleep(1000);
    }
  }

  #isContested(): boolean {
    return [1, 2, 3].some((at) => this.#stage.running.has(`${this.#name}-${at}`));
  }
}

/** NoLockLeft: a Mutex that has deleted its key stays out of the queue, whatever it gave up. */
export function* enterAndLeave(caller: Caller): Task {
  const { stage, stream, name } = caller;
  const lock = yield* RECIPES.mutex(caller, name);
  const queue = { key: bytes(`${name}/`), rangeEnd: bytes(`${name}0`) };
  while (!stage.faults.areOver) {
    yield* caller.aim();
    yield* lock.acquire();
    yield* caller.insist(lock.release);
    yield* stage.sleep(stream.exponential(200) + stage.faults.remainingMs);
    const { kvs } = yield* caller.insist(() => caller.etcd(etcdApi.KV.range, queue));
    if (kvs.length > 0) stage.world.fail('NoLockLeft', `${name} is still in the queue`);
  }
}
