import { CLOCK_RATE_MIN } from '../clock.ts';
import { Caller, type Visit } from './caller.ts';
import type { Stage } from './stage.ts';
import type { Task } from './task.ts';

const QUEUE = 'jobs';
const DRAIN_MS = 20_000;

/**
 * A Redis list with workers in BRPOP. NoJobLost: every job is sent to a worker, unless it was
 * pushed before a worker's member died or installed a snapshot. NoEffectTwice: none is sent twice.
 * WaitEnds: a member that runs ends a wait in time.
 */
export class Jobs {
  readonly #stage: Stage;
  /** When each job was pushed, if that was confirmed. */
  readonly #pushedMs = new Map<string, number>();
  readonly #taken = new Set<string>();
  /** The waits that ended without a job. */
  readonly #empty: Visit[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  *run(): Task {
    const stage = this.#stage;
    const { world } = stage;
    for (const name of ['worker-1', 'worker-2', 'worker-3']) {
      stage.run(name, this.#work(new Caller(stage, name)));
    }
    const caller = new Caller(stage, 'producer');
    for (let count = 1; !stage.faults.areOver; count++) {
      const [job, sentMs] = [`job-${count}`, world.nowMs];
      if (yield* caller.redis('LPUSH', QUEUE, job)) this.#pushedMs.set(job, sentMs);
      yield* stage.sleep(caller.stream.exponential(400));
    }
    const endMs = world.nowMs + DRAIN_MS;
    while (this.#missing().length > 0 && world.nowMs < endMs) {
      const job = yield* caller.redis('RPOP', QUEUE);
      if (typeof job === 'string') this.#take(job);
      else yield* stage.sleep(500);
    }
    const missing = this.#missing();
    if (missing.length > 0) world.fail('NoJobLost', `no worker was sent ${missing}`);
  }

  *#work(caller: Caller): Task {
    const { stage, stream, name } = caller;
    const { world, faults, settings } = stage;
    while (!faults.areOver) {
      const [visit, sentMs] = [yield* caller.visit(), world.nowMs];
      const { node } = visit.member;
      const [seconds, isPatient] = [stream.pick([1, 1, 2, 5]), stream.chance(0.7)];
      // A member needs this long to notice that it is cut off, or that it applies nothing.
      const noticeMs = (faults.mayStallDisks ? 5 : 2) * settings.electionMs;
      caller.limitMs = isPatient ? (seconds * 1000 + noticeMs) / CLOCK_RATE_MIN + 500 : 500;
      stage.after(stream.pick([0, 50]), () => faults.aim(node));
      const reply = yield* caller.redis('BRPOP', QUEUE, `${seconds}`);
      if (Array.isArray(reply)) this.#take(reply[1]);
      else this.#empty.push(visit);
      if (
        isPatient &&
        visit.failure === 'timeout' &&
        visit.member.isOpen &&
        !faults.wasFrozen(node, sentMs)
      ) {
        world.fail('WaitEnds', `${name} has no answer to its wait of ${seconds} s at n${node.id}`);
      }
    }
  }

  #take(job: string): void {
    if (this.#taken.has(job)) this.#stage.world.fail('NoEffectTwice', `${job} is taken twice`);
    this.#taken.add(job);
    this.#stage.oracle.count('jobs taken');
  }

  #missing(): string[] {
    const { settings, forgotMs } = this.#stage;
    const unread = this.#empty.map(({ redis }) => `${redis?.socket.lastWritten}`).join();
    const lossesMs = this.#empty.flatMap(({ member }) => forgotMs.get(member) ?? []);
    // The leader needs half an election timeout to notice a death.
    return [...this.#pushedMs]
      .filter(([job]) => !this.#taken.has(job) && !unread.includes(`${job}\r`))
      .filter(([, pushedMs]) => !lossesMs.some((ms) => pushedMs < ms + settings.electionMs))
      .map(([job]) => job);
  }
}
