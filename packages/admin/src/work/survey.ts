// Finds jobs and groups among the etcd keys. A tenant's keys lie under its own prefixes, so they
// have no common one. The survey visits every key, and so adds nothing to the cost of a write.
import type { ByteString, Sliced } from '@lockstep/model';
import { type KeyContent, type KeyStore, keyText, type Replica } from '@lockstep/replica';
import type { GroupView, InstanceView, JobView, WorkList } from './api.ts';
import {
  GROUP_PLAN,
  instanceOf,
  isWorkKey,
  JOB_RECORD,
  type JobRecord,
  jobRecordOf,
  planOf,
} from './values.ts';

const KEYS_PER_STEP = 200;
/** Instances go by their own clocks, and a successor waits for a lease to end. */
const OVERDUE_MS = 60_000;
const AHEAD_MS = 3_600_000;

export interface Scope {
  readonly replica: Replica;
  readonly store: KeyStore;
  readonly nowMs: number;
  readonly prefix: ByteString;
  mayRead(key: ByteString): boolean;
}

/** The state may change between two steps. */
function* keysUnder(
  { replica, store, mayRead }: Scope,
  prefix: ByteString,
  isWanted: (key: ByteString) => boolean = () => true,
): Sliced<ByteString[]> {
  const found: ByteString[] = [];
  for (let from = prefix, left = 0; left === 0; yield) {
    left = KEYS_PER_STEP;
    let last = from;
    replica.state.range(store.keyspace, from, undefined, (key) => {
      if (!key.startsWith(prefix)) return false;
      if (isWanted(key) && mayRead(key)) found.push(key);
      last = key;
      return --left > 0;
    });
    from = `${last}\0`;
  }
  return found;
}

const read = ({ replica, store }: Scope, key: ByteString): KeyContent | undefined =>
  store.read(replica.state, key);

const segmentAfter = (prefix: ByteString, key: ByteString): string =>
  key.slice(prefix.length).split('/', 1)[0]!;

function stateOf(
  { after, next, run }: JobRecord,
  isHeld: boolean,
  nowMs: number,
): JobView['state'] {
  if (after > nowMs + AHEAD_MS) return 'ahead';
  const isLeft = run !== undefined && !isHeld;
  const since = isLeft ? Math.min(next, run.endedAt ?? run.startedAt) : next;
  if (nowMs > since + OVERDUE_MS) return 'overdue';
  if (run === undefined) return 'waiting';
  if (run.outcome === 'retrying') return 'retrying';
  return isHeld ? 'running' : 'interrupted';
}

function* jobAt(scope: Scope, name: ByteString): Sliced<JobView | undefined> {
  const queue = yield* keysUnder(scope, `${name}.job/run/`);
  const [first] = queue
    .flatMap((key) => read(scope, key) ?? [])
    .sort((a, b) => a.createRevision - b.createRevision);
  const content = read(scope, name + JOB_RECORD);
  const record = content && jobRecordOf(content.value);
  if (record === undefined) return undefined;
  const { schedule, next, run, last } = record;
  const holder = first && {
    owner: new TextDecoder().decode(first.value),
    token: first.createRevision,
  };
  const state = stateOf(record, holder !== undefined, scope.nowMs);
  return {
    name: keyText(name),
    schedule,
    state,
    next,
    run,
    last,
    holder,
    instances: [],
    requests: [],
  };
}

function* groupAt(scope: Scope, name: ByteString): Sliced<GroupView | undefined> {
  const content = read(scope, name + GROUP_PLAN);
  const plan = content && planOf(content.value);
  if (plan === undefined) return undefined;
  const [ofInstances, ofPartitions] = [`${name}.group/instances/`, `${name}.partition/`];
  const instances = new Map<ByteString, InstanceView>();
  for (const key of yield* keysUnder(scope, ofInstances)) {
    const [id, stored] = [segmentAfter(ofInstances, key), read(scope, key)];
    const instance = stored && !instances.has(id) && instanceOf(stored.value);
    if (instance)
      instances.set(id, {
        id: keyText(id),
        ...instance,
        partitions: plan.shareOf(id),
        state: 'serving',
        held: plan.shareOf(id),
        failing: [],
      });
    yield;
  }
  const isHeld = new Uint8Array(plan.partitions);
  yield* keysUnder(scope, ofPartitions, (key) => {
    if (scope.mayRead(key)) isHeld[Number(segmentAfter(ofPartitions, key))] = 1;
    return false;
  });
  const unheld = [...isHeld.keys()].filter((partition) => isHeld[partition] === 0);
  const { partitions } = plan;
  return {
    name: keyText(name),
    partitions,
    instances: [...instances.values()],
    unheld,
    otherHolders: [],
    moves: [],
    failing: [],
  };
}

export function* surveyWork(scope: Scope): Sliced<WorkList> {
  const [jobs, groups]: [JobView[], GroupView[]] = [[], []];
  for (const key of yield* keysUnder(scope, scope.prefix, isWorkKey)) {
    if (key.endsWith(JOB_RECORD)) {
      const job = yield* jobAt(scope, key.slice(0, -JOB_RECORD.length));
      if (job) jobs.push(job);
    } else {
      const group = yield* groupAt(scope, key.slice(0, -GROUP_PLAN.length));
      if (group) groups.push(group);
    }
  }
  return { now: scope.nowMs, jobs, groups, drains: [] };
}
