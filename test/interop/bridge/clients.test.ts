import { existsSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { testsWith } from '../../support/tools.ts';
import { LIBRARIES } from '../drivers/libraries.ts';
import { Fleet, PYTHON_WORKERS } from './fleet.ts';
import { violationsOf } from './judge.ts';

const hasPython = PYTHON_WORKERS.every(({ library }) => existsSync(LIBRARIES[library].file));

it.runIf(testsWith('etcdctl') && (hasPython || process.env.CI !== undefined))(
  'etcdctl lock, kazoo and redis-py exclude each other on a bridged name, and all get turns',
  async () => {
    const cluster = await Cluster.start(1);
    const fleet = new Fleet(cluster, { leaseMs: 40_000, holdMs: 50 });
    onTestFinished(() => fleet.stop().then(() => cluster.stop()));
    await fleet.start(PYTHON_WORKERS);
    await fleet.everyClientWrites(8, 120_000);
    await fleet.stop();
    expect(violationsOf(fleet.resource, [])).toEqual([]);
  },
  180_000,
);
