import type { Operation, Value } from './operation.ts';
import { viewOf } from './timeline.ts';

/** An operation in the search. `end` is infinite if it is not known to have happened. */
export interface Candidate {
  readonly operation: Operation;
  readonly start: number;
  readonly end: number;
  /**
   * Operations with the same `alike` are interchangeable, so the search tries only the earliest
   * unused one.
   */
  readonly alike: string | undefined;
}

/**
 * Prepares one object's operations for the search. Failed operations and unanswered reads are
 * dropped. A write of unknown outcome whose value was seen ends with the first answer that showed
 * it. An unseen one is dropped, unless it could explain a delete or a failed compare-and-set that
 * reports no value.
 */
export function candidates(operations: readonly Operation[]): Candidate[] {
  const firstSeen = new Map<Value, number>();
  const see = (value: Value, at: number): void => {
    firstSeen.set(value, Math.min(at, firstSeen.get(value) ?? at));
  };
  let blind = false;
  for (const operation of operations) {
    const view = viewOf(operation);
    if (view !== undefined) see(view.value, operation.return);
    if (operation.outcome !== 'ok') continue;
    if (operation.op === 'cas') {
      if (operation.result) see(operation.expected, operation.return);
      else if (operation.actual === undefined) blind = true;
    } else if (operation.op === 'delete') blind = true;
  }
  const list: Candidate[] = [];
  for (const operation of operations) {
    const { call: start, return: end, outcome } = operation;
    // A weak read may lag, so it is not linearized. It only proves that a write happened.
    if (outcome === 'fail' || viewOf(operation)?.weak) continue;
    if (outcome === 'ok') list.push({ operation, start, end, alike: undefined });
    else if (operation.op === 'write' || operation.op === 'cas') {
      const seen = operation.value === null ? undefined : firstSeen.get(operation.value);
      if (seen !== undefined) list.push({ operation, start, end: seen, alike: undefined });
      else if (blind) {
        // No client saw the value, so one placeholder represents all such values.
        const unseen = { ...operation, value: UNSEEN };
        list.push({ operation: unseen, start, end: Infinity, alike: likeness(operation) });
      }
    } else if (operation.op === 'delete' || operation.op === 'add') {
      list.push({ operation, start, end: Infinity, alike: likeness(operation) });
    }
  }
  return list;
}

const UNSEEN = '(unseen)';

function likeness(operation: Operation): string {
  if (operation.op === 'add') return `add ${operation.value}`;
  if (operation.op === 'cas') return `cas ${operation.expected}`;
  return operation.op;
}
