// An instance of a job, as docs/internals/controller.md describes it.
import type { Task } from '../callers/task.ts';
import type { Attempt, JobLedger, Outcome } from './job-ledger.ts';
import type { Process } from './process.ts';
import { isCalm } from './stage.ts';

/** The user's work. `isAsked` says whether it has been asked to stop. */
export function* work(ledger: JobLedger, attempt: Attempt, isAsked: () => boolean): Task<Outcome> {
  const { process, hold, givenAt } = attempt;
  const { stream, stage } = process;
  const { workMs, timeLimit } = ledger.plan;
  const ways = ['returns', 'returns', 'returns', 'returns', 'returns', 'throws', 'throws', 'odd'];
  const way = isCalm(stage) ? 'returns' : stream.pick(ways);
  const isLost = (): boolean => !process.isHeld(hold);
  ledger.begin(attempt);
  let outcome: Outcome = way === 'throws' ? 'failed' : 'succeeded';
  if (way === 'odd' && stream.chance(0.3) && workMs < 5000) {
    stage.oracle.count('work blocks beyond its TTL');
    process.freeze(process.ttlMs * (1 + stream.fraction()));
    yield* process.sleep(1);
    // Its result is older than the news of the loss.
    if (isLost() && givenAt === 0) outcome = 'lost';
  } else {
    const hangs = way === 'odd' && timeLimit !== undefined && givenAt > 0;
    const ms = hangs ? Infinity : isCalm(stage) ? 10 : stream.exponential(workMs);
    const isOver = (): boolean => isAsked() || isLost() || (!hangs && ms > 10 && isCalm(stage));
    yield* process.until(isOver, ms);
    if (isAsked()) {
      yield* process.until(isLost, stream.exponential(Math.min(workMs, stream.pick([20, 500]))));
      outcome = 'stopped';
    }
    if (isLost()) outcome = 'lost';
  }
  ledger.leave(hold);
  attempt.outcome = outcome;
  return outcome;
}

function* obey(process: Process, ledger: JobLedger, orderKey: string, isLeaving: () => boolean) {
  const { name, isMixed } = ledger.plan;
  const { revision: givenAt, text } = process.keys.get(orderKey)!;
  const { due, refused } = JSON.parse(text);
  if (refused) process.stage.world.fail('ExpectedReply', `${process.owner}: ${refused}`);
  const isOutdated = (): boolean => process.keys.get(orderKey)?.revision !== givenAt;
  const isAsked = (): boolean => isOutdated() || isLeaving();
  let hold = yield* process.hold(name, isAsked);
  while (hold === undefined && !isAsked()) hold = yield* process.hold(name, isAsked);
  if (hold === undefined) return;
  const attempt: Attempt = { due, process, hold, givenAt };
  const [reportKey, { token, key: lock }] = [`${name}.job/report`, hold];
  ledger.announce(attempt);
  const begun = yield* process.replace(givenAt, [reportKey, { outcome: 'running', token, lock }]);
  let isTaken = false;
  if (begun) {
    const unbegun = process.isHeld(hold) ? isAsked() && 'stopped' : 'lost';
    attempt.outcome = unbegun || (yield* work(ledger, attempt, isAsked));
    const ended = yield* process.replace(begun, [reportKey, { outcome: attempt.outcome, token }]);
    isTaken = ended !== 0;
    // The library of 0.11.0 ignores the report, and repeats a run as soon as its order has gone.
    const isSure = ended !== undefined && (!isMixed || process.isHeld(hold));
    ledger.end(attempt, isSure ? isTaken : undefined);
  }
  yield* process.release(hold);
  if (isTaken) yield* process.until(() => isOutdated() || !process.isLive(hold.lease));
}

export function* jobInstance(process: Process, ledger: JobLedger, every: number): Task {
  const { name, missed, attempts, backoff, timeLimit } = ledger.plan;
  const terms = { every, missed, attempts, backoff, timeLimit, owner: process.owner };
  const isStopping = (): boolean => process.isStopping;
  while (!isStopping()) {
    const id = process.newId();
    const offer = yield* process.hold(`${name}.job/instances/${id}`, isStopping, terms);
    if (offer === undefined) continue;
    const orderKey = `${name}.job/run/to-${id}`;
    const isLeaving = (): boolean => isStopping() || !process.isHeld(offer);
    let obeyed = 0;
    const newOrder = (): number => Math.max(obeyed, process.keys.get(orderKey)?.revision ?? 0);
    while (!isLeaving()) {
      yield* process.until(() => isLeaving() || newOrder() > obeyed);
      if (isLeaving() || newOrder() === obeyed) continue;
      obeyed = newOrder();
      yield* obey(process, ledger, orderKey, isLeaving);
    }
    yield* process.release(offer);
  }
}
