// @module-tag search

// Lockstep's Sentinel and Cluster ports beside a real Sentinel set and a real Redis Cluster.
import { expect, it } from 'vitest';
import { FAULTS } from '../../chaos/faults.ts';
import { NODES, type Nodes } from '../../chaos/nodes.ts';
import { OriginalNodes } from '../../chaos/original-nodes.ts';
import { sentinelsAndCluster } from '../../chaos/originals.ts';
import { FaultyCluster } from '../../support/faulty-cluster.ts';
import { isLong } from '../../support/rounds.ts';
import { setOption } from '../../support/set-option.ts';
import { type Answers, answersOf, CONTENTS, FORMATS, listen } from './answers.ts';

/** All other answers must be equal. docs/compatibility/redis.md gives the reasons. */
type Differences = Record<
  string,
  readonly [redis: string | undefined, lockstep: string | undefined]
>;

const WITH_MAJORITY: Differences = {
  'sentinel: SENTINEL REPLICAS mymaster': ['1 of 2 up', '1 of 1 up'],
  'cluster: EXISTS job': ['-MOVED', '0'],
};

const WITHOUT_MAJORITY: Differences = {
  'sentinel: SENTINEL GET-MASTER-ADDR-BY-NAME mymaster': ['2 parts', '-IDONTKNOW'],
  'sentinel: SENTINEL MASTER mymaster': ['0 of 1 up', '-ERR'],
  'sentinel: SENTINEL MASTERS': ['0 of 1 up', '0 of 0 up'],
  'sentinel: SENTINEL REPLICAS mymaster': ['1 of 2 up', '0 of 0 up'],
  'sentinel: SENTINEL SENTINELS mymaster': ['0 of 2 up', '2 of 2 up'],
  'cluster: CLUSTER NODES': ['myself', '-CLUSTERDOWN'],
};

/** The member has lost both others at once, so they may have gone on without it. */
const REDIRECTED: Differences = { 'cluster: EXISTS job': ['-CLUSTERDOWN', '-MOVED'] };

const WARNED_CONNECTIONS: Differences = {
  'sentinel: idle': ['nothing', 'closed'],
  'sentinel: subscriber': ['nothing', 'closed'],
  'cluster: subscriber': ['nothing', 'closed'],
  'cluster: cache': ['nothing', 'invalidate'],
};

/** Redis's Sentinel still sends clients to its master, whose writes will be lost. */
const AT_OLD_MASTER: Differences = {
  ...WITHOUT_MAJORITY,
  ...REDIRECTED,
  ...WARNED_CONNECTIONS,
  'sentinel: INFO sentinel': ['status=ok,sentinels=3', 'status=sdown,sentinels=3'],
  'sentinel: SENTINEL MASTER mymaster': ['1 of 1 up', '-ERR'],
  'sentinel: SENTINEL MASTERS': ['1 of 1 up', '0 of 0 up'],
  'sentinel: SENTINEL REPLICAS mymaster': ['0 of 2 up', '0 of 0 up'],
};

const CASES: readonly (readonly [state: string, node: number, expected: Differences])[] = [
  ['healthy', 0, {}],
  ['master-dead', 2, WITH_MAJORITY],
  ['master-cut-off', 0, AT_OLD_MASTER],
  ['no-majority', 2, { ...WITHOUT_MAJORITY, ...REDIRECTED, ...WARNED_CONNECTIONS }],
  ['starting', 2, WITHOUT_MAJORITY],
];

const STATES: Record<string, readonly [fault: 'kill' | 'reset', victims: readonly number[]]> = {
  healthy: ['kill', []],
  'master-dead': ['kill', [0]],
  'master-cut-off': ['reset', [0]],
  'no-majority': ['kill', [0, 1]],
  // Then the last node starts again.
  starting: ['kill', NODES],
};

async function fromMaster(nodes: Nodes) {
  const master = await nodes.leader();
  const order = NODES.map((offset) => (master + offset) % 3);
  const of = (port: 'sentinel' | 'cluster') => order.map((node) => nodes.ports[port]![node]!);
  return { nodes, order, ports: { sentinel: of('sentinel'), cluster: of('cluster') } };
}

function differences([redis = {}, lockstep = {}]: Answers[]): Differences {
  const unequal = Object.keys(redis).filter((key) => redis[key] !== lockstep[key]);
  return Object.fromEntries(unequal.map((key) => [key, [redis[key], lockstep[key]]]));
}

it.runIf(isLong).for(CASES)(
  '%s: node %i answers as Redis does, except as listed',
  { timeout: 300_000 },
  async ([state, node, expected], { onTestFinished }) => {
    const lockstep = await FaultyCluster.start();
    onTestFinished(() => lockstep.stop());
    await setOption(lockstep.cluster, 'redis-sentinel-replicas', true);
    const redis = await OriginalNodes.start(await sentinelsAndCluster());
    onTestFinished(() => redis.stop());
    const both = [await fromMaster(redis), await fromMaster(lockstep)];
    expect(differences(await Promise.all(both.map((one) => answersOf(one, 0, FORMATS))))).toEqual(
      {},
    );

    const told = await Promise.all(both.map((one) => listen(one, node)));
    const [fault, victims] = STATES[state]!;
    for (const { nodes, order } of both) {
      await Promise.all(victims.map((victim) => FAULTS[fault](nodes, order[victim]!)));
      if (state === 'starting') nodes.resume(order[2]!);
    }
    const compare = async (): Promise<Differences> => {
      const answers = await Promise.all(both.map((one) => answersOf(one, node, CONTENTS)));
      return differences(answers.map((each, i) => ({ ...each, ...told[i]!() })));
    };
    await expect.poll(compare, { timeout: 60_000, interval: 1000 }).toEqual(expected);
  },
);
