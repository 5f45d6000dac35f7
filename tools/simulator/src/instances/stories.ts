import { ETCD, type EtcdValue, valueBytes } from '@lockstep/adapter-etcd';
import type { Story } from '../plan-terms.ts';
import { textOf } from '../workload/etcd-protocol-client.ts';
import { crashLoop, failingInstance, hungInstance } from './bad-instance.ts';
import { Groups } from './groups.ts';
import { Jobs } from './jobs.ts';
import { failingPartition, namedRestart, replacement, smallGroups } from './moves.ts';
import { countChanges, expectWithin, pass, type Stage } from './stage.ts';

const IN_A_HEALTHY_CLUSTER = {
  'crash-loop': crashLoop,
  'hung-instance': hungInstance,
  'failing-instance': failingInstance,
  'failing-partition': failingPartition,
  'small-groups': smallGroups,
  replacement,
  'named-restart': namedRestart,
};

/** The next leader may stamp a deposed leader's write, and its cluster time begins earlier. */
const AHEAD_MS_MAX = 2000;
/** More than the longest backlog of one job needs. */
const WRITES_PER_SECOND_MAX = 300;

/** Traces the writes. They must not loop, and store no future cluster time (SteadyTime). */
function watchWrites({ oracle, world }: Stage): void {
  const writes = new Map<string, number>();
  oracle.history.listeners.push({
    transaction: ({ events, time, revision }) => {
      for (const event of events) {
        if (event.kind !== 'change' || event.keyspace !== ETCD) continue;
        const { key, record } = event;
        const when = `${key} in second ${Math.floor(world.nowMs / 1000)}`;
        writes.set(when, (writes.get(when) ?? 0) + 1);
        if (writes.get(when)! > WRITES_PER_SECOND_MAX) world.fail('ControllerRests', when);
        const text = record && textOf(valueBytes(record.value as EtcdValue));
        if (!key.includes('/history/')) world.trace(() => `@${revision} ${key} ${text ?? 'goes'}`);
        for (const [, at] of text?.matchAll(/"(?:since|levelAt|askedAt)":(\d+)/g) ?? []) {
          if (Number(at) <= time + AHEAD_MS_MAX) continue;
          world.fail('SteadyTime', `${key} has the cluster time ${at} at ${time}`);
        }
      }
    },
  });
}

/** Starts what goes through the faults. Returns the rest of the story, for the healed cluster. */
export function beginStory(story: Story, stage: Stage): () => void {
  watchWrites(stage);
  const troubled = story === 'jobs' ? new Jobs(stage) : story === 'groups' && new Groups(stage);
  return () => {
    if (troubled) troubled.finish();
    else IN_A_HEALTHY_CLUSTER[story as keyof typeof IN_A_HEALTHY_CLUSTER](stage);
    const { registers } = stage.oracle.promises;
    const isOffer = (key: string): boolean =>
      key.includes('/instances/') && registers.of(ETCD, key).at(-1)!.text !== undefined;
    expectWithin(stage, 30_000, 'LeaseEventually', () => registers.keys(ETCD).find(isOffer));
    pass(stage, 1000);
    const changes = countChanges(stage, /\/(record|plan|standings)$/);
    pass(stage, 2000);
    if (changes() > 0) stage.world.fail('ControllerRests', `${changes()} writes without instances`);
  };
}
