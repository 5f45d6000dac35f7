import { LeaseTable } from './lease-time.ts';
import type { Operation, Write } from './operation.ts';
import type { Verdict, Violation } from './verdict.ts';

type Creation = Write & { readonly lease: string };

const isCreation = (operation: Operation): operation is Creation =>
  operation.op === 'write' && operation.lease !== undefined;

/**
 * A ZooKeeper ephemeral node (a write with a lease) lives as long as its session. It must be found
 * while the session is certainly alive, unless it may have been deleted. It must not be found after
 * the session is known to have ended. Judges non-weak reads, and deletes that found nothing.
 */
export function checkEphemerals(history: readonly Operation[]): Verdict {
  const operations = history.filter((one) => one.door === 'zookeeper' && one.outcome !== 'fail');
  const nodes = new Map<string, Operation[]>(
    operations.filter(isCreation).map(({ key }) => [key, []]),
  );
  for (const operation of operations) nodes.get(operation.key)?.push(operation);
  const leases = new LeaseTable(operations);
  const ends = endsOf(operations);
  const violations: Violation[] = [];
  let judged = 0;
  for (const own of nodes.values()) {
    const looks = own.filter(isLook);
    judged += looks.length;
    for (const creation of own.filter(isCreation)) {
      violations.push(...missed(creation, own, leases));
      violations.push(...outlived(creation, looks, ends.get(creation.lease)));
    }
  }
  return { check: 'ephemerals', judged, violations, undecided: [] };
}

const isLook = (one: Operation): boolean =>
  one.outcome === 'ok' &&
  ((one.op === 'read' && one.weak !== true) || (one.op === 'delete' && one.result === false));

const finds = (look: Operation, { value }: Creation): boolean =>
  look.op === 'read' && look.result === value;

/** For each session, the first answer that reported its end. */
function endsOf(operations: readonly Operation[]): Map<string, Operation> {
  const ends = new Map<string, Operation>();
  for (const one of operations) {
    const isEnd =
      one.op === 'revoke' || one.op === 'gone' || (one.op === 'renew' && one.result === false);
    const knownAt = ends.get(one.key)?.return ?? Number.POSITIVE_INFINITY;
    if (isEnd && one.outcome === 'ok' && one.return < knownAt) ends.set(one.key, one);
  }
  return ends;
}

function missed(creation: Creation, own: readonly Operation[], leases: LeaseTable): Violation[] {
  const hold = leases.hold(creation.lease);
  if (hold === undefined || creation.outcome !== 'ok') return [];
  // Another create cannot explain a missing node: it succeeds only if the node is already gone.
  const until = own
    .filter((one) => one.op !== 'read' && !isLook(one) && !isCreation(one))
    .filter((one) => one.outcome === 'unknown' || one.return >= creation.call)
    .reduce((first, { call }) => Math.min(first, call), hold.until);
  const why = `${creation.key} was gone while its session ${creation.lease} lived`;
  return own
    .filter((one) => isLook(one) && !finds(one, creation))
    .filter((look) => look.call > creation.return && look.return < until)
    .map((look) => ({ why, operations: [creation, look, hold.renewal] }));
}

function outlived(creation: Creation, looks: readonly Operation[], end?: Operation): Violation[] {
  if (end === undefined) return [];
  const why = `${creation.key} outlived its session ${creation.lease}`;
  return looks
    .filter((look) => finds(look, creation) && look.call > end.return)
    .map((look) => ({ why, operations: [creation, end, look] }));
}
