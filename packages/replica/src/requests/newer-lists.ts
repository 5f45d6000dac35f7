// Packs the newer changes of an entry's judged runs into `LogEntry.newer`. Runs share lists of
// hashes: each has the start of its list, and the number of hashes that concern it.
import {
  hasDeparted,
  type LogEntry,
  type MemberId,
  NONE,
  probe,
  storedState,
} from '@lockstep/model';
import type { StateMachine } from '@lockstep/state-machine';
import { LATE_REQUESTS_OPTION } from '@lockstep/state-machine';
import type { RecentChanges } from './recent-changes.ts';
import type { DatedRun } from './unlisted-changes.ts';

type Cluster = Pick<StateMachine, 'revision' | 'option'>;

/**
 * `holds` is the table in the model's late/rules.ts. By `strict`, any change of a listed key is
 * undone, also for callers that wait.
 */
export const ruleOf = (cluster: Cluster): 'holds' | 'strict' =>
  cluster.option(LATE_REQUESTS_OPTION) === 'strict' ? 'strict' : 'holds';

/**
 * The runs that share a list. They inherit each other's hashes, so departed callers have their own:
 * their release must not give way to its own grant because that is newer than an older request.
 */
interface List {
  readonly origin: MemberId;
  readonly isForDeparted: boolean;
  readonly runs: DatedRun[];
}

function listsOf(judged: Iterable<DatedRun>, separatesDeparted: boolean): List[] {
  const lists: List[] = [];
  for (const dated of judged) {
    const { origin } = dated.run;
    const isForDeparted = separatesDeparted && hasDeparted(dated.state);
    const list = lists.find((one) => one.origin === origin && one.isForDeparted === isForDeparted);
    if (list === undefined) lists.push({ origin, isForDeparted, runs: [dated] });
    else list.runs.push(dated);
  }
  return lists;
}

export function listNewer(
  changes: RecentChanges,
  cluster: Cluster,
  runs: readonly DatedRun[],
  judged: Iterable<DatedRun>,
  nowMs: number,
): LogEntry['newer'] {
  probe('late run proposed');
  const rule = ruleOf(cluster);
  const places = new Map<DatedRun, { start: number; count: number | 'all' }>();
  let keys: readonly number[] = NONE;
  for (const list of listsOf(judged, rule === 'holds')) {
    const newer = changes.since(list.origin, list.runs, rule === 'strict', nowMs);
    for (const [run, count] of newer.counts) places.set(run, { start: keys.length, count });
    keys = keys.concat(newer.keys);
  }
  const stored = runs.map((run) => ({
    start: places.get(run)?.start ?? 0,
    ...storedState(run.state),
  }));
  return {
    revision: cluster.revision,
    keys,
    counts: runs.map((run) => places.get(run)?.count ?? 'not-late'),
    runs: rule === 'holds' ? stored : undefined,
    pipelines: runs.map(({ pipeline }) => pipeline),
  };
}
