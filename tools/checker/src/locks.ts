import { checkGuard, checkMarks } from './fencing.ts';
import { type Grant, type Holding, type LockHistory, locksOf, tokenlessOf } from './grants.ts';
import { type GuardedWrite, type Operation, objectOf } from './operation.ts';
import type { Verdict, Violation } from './verdict.ts';

/**
 * Checks locks and fencing. A token has one owner, and tokens increase in real time. A lock is not
 * granted while another client certainly holds it: until that client calls release or its lease
 * ends. A guarded write is accepted only before a greater token was granted (`held`) or seen
 * (`mark`). That order is checked in real time, and also by revision where one is known.
 */
export function checkLocks(operations: readonly Operation[]): Verdict {
  const violations: Violation[] = [];
  const locks = locksOf(operations, violations);
  let judged = 0;
  for (const lock of locks.values()) {
    judged += lock.grants.length;
    violations.push(...checkOrder(lock), ...checkOverlap(lock.grants));
  }
  const tokenless = tokenlessOf(operations);
  judged += tokenless.length;
  tokenless.forEach((holding, i) => {
    const lock = objectOf(holding.acquire);
    const former = tokenless.slice(0, i).filter(({ acquire }) => objectOf(acquire) === lock);
    violations.push(...checkAlone(holding, [...former, ...(locks.get(lock)?.grants ?? [])]));
  });
  const guarded = operations.filter(
    (operation): operation is GuardedWrite =>
      operation.op === 'guarded' && operation.outcome === 'ok',
  );
  for (const write of guarded) {
    const lock = locks.get(`${write.door} ${write.lock}`);
    const violation = lock && checkGuard(write, lock);
    if (violation !== undefined) violations.push(violation);
  }
  violations.push(...checkMarks(guarded));
  judged += guarded.length;
  return { check: 'locks and fencing', judged, violations, undecided: [] };
}

/** An acquire that starts after a token was granted must get a greater token. */
function checkOrder({ grants, earliest }: LockHistory): Violation[] {
  const violations: Violation[] = [];
  grants.forEach(({ acquire }, i) => {
    const first = earliest[i + 1];
    if (first === undefined || first.acquire.return >= acquire.call) return;
    const why = `lock ${acquire.key} was given a token smaller than one given before`;
    violations.push({ why, operations: [first.acquire, acquire] });
  });
  return violations;
}

function twoHolders(one: Holding, other: Holding, ns: number): Violation {
  const why = `lock ${one.acquire.key} had two holders for ${(ns / 1e6).toFixed(1)} ms or more`;
  return { why, operations: [one.acquire, other.acquire] };
}

/** Without a token the order is unknown, so only time in which both certainly held counts. */
function checkAlone(one: Holding, others: readonly Holding[]): Violation[] {
  return others.flatMap((other) => {
    const from = Math.max(one.acquire.return, other.acquire.return);
    const until = Math.min(one.until, other.until);
    return from < until ? [twoHolders(one, other, until - from)] : [];
  });
}

/** Finds grants that were answered while an earlier grant certainly still held. */
function checkOverlap(own: readonly Grant[]): Violation[] {
  const violations: Violation[] = [];
  let longest: Grant | undefined;
  for (const grant of own) {
    if (longest !== undefined && grant.acquire.return < longest.until) {
      violations.push(twoHolders(longest, grant, longest.until - grant.acquire.return));
    }
    if (longest === undefined || grant.until > longest.until) longest = grant;
  }
  return violations;
}
