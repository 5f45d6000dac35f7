import { linearize, type Stuck } from './just-in-time.ts';
import { type Operation, objectOf, type Value } from './operation.ts';
import { isSequential } from './sequential-model.ts';
import { effectOf, viewOf } from './timeline.ts';
import type { Verdict, Violation } from './verdict.ts';

/** Only this many answers of each object are judged. `checkRevisions` has no such limit. */
const ANSWERS_MAX = 100_000;

/**
 * Checks each register and counter separately: a history is linearizable if each object's is.
 * Revisions are not used, so that wrong revisions cannot hide a violation.
 */
export function checkLinearizability(operations: readonly Operation[]): Verdict {
  const objects = new Map<string, Operation[]>();
  for (const operation of operations) {
    if (!isSequential(operation)) continue;
    const object = objectOf(operation);
    const own = objects.get(object);
    if (own === undefined) objects.set(object, [operation]);
    else own.push(operation);
  }
  const violations: Violation[] = [];
  const undecided: string[] = [];
  let judged = 0;
  for (const [object, own] of objects) {
    // A key with a lease can vanish without an operation. The lease checks cover such keys.
    if (own.some((operation) => operation.op === 'write' && operation.lease !== undefined))
      continue;
    const judgement = linearize(own, ANSWERS_MAX);
    judged += judgement.judged;
    if (judgement.gaveUp) {
      undecided.push(`${object}: too many operations of unknown outcome at once`);
    }
    if (judgement.stuck !== undefined) violations.push(explain(own, judgement.stuck));
  }
  return { check: 'linearizability', judged, violations, undecided };
}

/**
 * Collects the unexplained answer, the operations concurrent with it, and the evidence for each
 * possible state of the object.
 */
function explain(own: readonly Operation[], stuck: Stuck): Violation {
  const { operation, pending, states } = stuck;
  const before = own.filter((other) => other.call <= operation.return && other !== operation);
  const story = new Set<Operation>(pending);
  for (const value of [...states, viewOf(operation)?.value]) {
    if (value === undefined) continue;
    for (const other of evidence(before, value)) story.add(other);
  }
  const held = states.map((state) => (state === null ? 'nothing' : `'${state}'`)).join(' or ');
  const why = `no order explains an answer: ${operation.key} can only have held ${held}`;
  const told = [...story].sort((a, b) => a.call - b.call).slice(-TOLD_MAX);
  return { why, operations: [...told, operation] };
}

const TOLD_MAX = 12;

/** The last write of the value, and the first answer that shows it. */
function evidence(before: readonly Operation[], value: Value): Operation[] {
  const writer = before.findLast((other) => writes(other) === value);
  const showing = before
    .filter((other) => other.outcome === 'ok' && other.return >= (writer?.call ?? 0))
    .filter((other) => effectOf(other) === value || viewOf(other)?.value === value)
    .sort((a, b) => a.return - b.return)[0];
  return [writer, showing].filter((each) => each !== undefined);
}

const writes = (operation: Operation): Value | undefined =>
  operation.outcome === 'ok'
    ? effectOf(operation)
    : operation.op === 'write' || operation.op === 'cas'
      ? operation.value
      : undefined;
