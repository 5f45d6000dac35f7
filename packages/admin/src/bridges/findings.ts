// The bridge checks that a member runs for `doctor`. They read local state and need no quorum.
import type { Sliced } from '@lockstep/model';
import type { Extension } from '@lockstep/state-machine';
import type { Alarm, BridgeFindings } from '../api.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import { OneAtATime } from '../one-at-a-time.ts';
import { inSlices } from '../replica-calls.ts';
import type { ApiCall, ApiRoute } from '../route.ts';
import { blockedQueues } from '../waits/blocked-queues.ts';
import {
  crossingAlarm,
  isLiteral,
  mayCross,
  refusalAlarms,
  spellingAlarm,
  unservedAlarm,
} from './alarms.ts';
import { fullCrossingOf } from './authentication.ts';
import type { BridgeMonitor } from './bridge-monitor.ts';
import { surveyLocks } from './lock-survey.ts';
import { eachBinding, isPattern, type PlaceKinds, placeKinds } from './places.ts';
import { Nesting, spellingFaults } from './spelling.ts';

/** For each alarm id. */
const FINDINGS_MAX = 20;
/** Long enough that a refused nightly job is still reported in the morning. */
const REFUSAL_FINDING_MS = 86_400_000;
/** Per place. */
const UNSERVED_MAX = 3;

export function bridgeFindingsRoute(
  locks: LockMonitor,
  extensions: readonly Extension[],
  monitor: BridgeMonitor,
): ApiRoute {
  const kinds = placeKinds(extensions);
  const searches = new OneAtATime();
  const refusals = (): Alarm[] =>
    refusalAlarms(locks.replica.state, REFUSAL_FINDING_MS, FINDINGS_MAX + 1);

  function* search(): Sliced<BridgeFindings> {
    const stored = yield* storedFindings(locks, kinds, monitor);
    const { findings, hints, isComplete } = yield* surveyLocks(locks, kinds, FINDINGS_MAX + 1);
    const blocked = yield* blockedQueues(locks, FINDINGS_MAX + 1);
    return {
      ...limited([...refusals(), ...stored, ...findings, ...blocked], isComplete),
      ...(hints.length > 0 && { hints: hints.slice(0, FINDINGS_MAX) }),
    };
  }

  async function answer({ query, response }: ApiCall): Promise<BridgeFindings> {
    if (query.get('search') !== '1') return limited(refusals(), true);
    await locks.loaded();
    return searches.run(undefined, () => inSlices({ response }, search()));
  }

  return { method: 'GET', path: '/api/bridges/findings', answer };
}

function limited(all: readonly Alarm[], isComplete: boolean): BridgeFindings {
  const counts = new Map<string, number>();
  const findings = all.filter(({ id }) => {
    counts.set(id, (counts.get(id) ?? 0) + 1);
    return counts.get(id)! <= FINDINGS_MAX;
  });
  return { findings, complete: isComplete && findings.length === all.length };
}

function* storedFindings(
  { replica }: LockMonitor,
  kinds: PlaceKinds,
  monitor: BridgeMonitor,
): Sliced<Alarm[]> {
  const cluster = monitor.serving();
  const nesting = new Nesting(kinds);
  for (const binding of eachBinding(replica)) yield void nesting.add(binding);
  const [unserved, misspelled, crossing]: [Alarm[], Alarm[], Alarm[]] = [[], [], []];
  for (const binding of eachBinding(replica)) {
    const { name, places } = binding;
    const faults = spellingFaults(kinds, binding, isLiteral(replica.state, name));
    faults.push(...[nesting.faultOf(binding) ?? []].flat());
    if (faults.length > 0 && misspelled.length <= FINDINGS_MAX) {
      misspelled.push(spellingAlarm(name, faults));
    }
    if (!mayCross(replica.state, name) && crossing.length <= FINDINGS_MAX) {
      const text = yield* fullCrossingOf(replica.state, kinds, cluster, binding);
      if (text !== undefined) crossing.push(crossingAlarm(name, text));
    }
    for (const { keyspace, location } of unserved.length <= FINDINGS_MAX ? places : []) {
      const { state } = replica;
      const claims = kinds
        .get(keyspace)!
        .unserved?.(state, location, isPattern(name), UNSERVED_MAX);
      unserved.push(...(claims ?? []).map((claim) => unservedAlarm(claim)));
      yield;
    }
    yield;
  }
  return [...unserved, ...misspelled, ...crossing];
}
