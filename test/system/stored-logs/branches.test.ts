import { FEATURE_LEVEL_FLOOR } from '@lockstep/model';
import { expect, it } from 'vitest';
import { isLong } from '../../support/rounds.ts';
import { tryBranches } from './branches.ts';

/** Branches of apply that no stored log needs yet. They must stay. */
const UNGUARDED = [
  // Only a restore takes them, which is in no log.
  'state-machine/src/changes/periods.ts storedChanges',
  'state-machine/src/system/undone.ts undoneRevisions',
  // They decide what the journal records during a replay, and leave the state alone.
  'state-machine/src/changes/differences.ts storedChanges',
  'state-machine/src/changes/recorder.ts storedChanges',
  // The workload has no faults, so no request is late or given back.
  'adapter-redis/src/commands/lock/lock.ts lockLifetimes',
  'adapter-redis/src/procedures/overwrites.ts replacedValues',
  'state-machine/src/transaction/late/late-command.ts replacedValues',
  // The workload has no old Redis to forward to, and no import from ZooKeeper.
  'adapter-redis/src/procedures/forwarding.ts redisCutOverReport',
  'adapter-zookeeper/src/state/tree-change.ts zookeeperLastNumber',
  // The workload does not reach the case or the limit at which they matter.
  'adapter-redis/src/commands/keys.ts largeRequests',
  'adapter-redis/src/commands/script.ts scriptRecency',
  'adapter-redis/src/procedures/execution.ts redisWholeWhenFull',
  'adapter-redis/src/procedures/execution.ts scriptCredit',
  'adapter-redis/src/procedures/request-budget.ts largeRequests',
  'adapter-redis/src/scripting/lock-script.ts lockScripts',
  'adapter-redis/src/scripting/lua.ts measuredCosts',
  'adapter-redis/src/scripting/lua.ts scriptCredit',
  'adapter-redis/src/scripting/lua.ts scriptLimits',
  'adapter-redis/src/scripting/lua.ts scriptLimits',
  'adapter-redis/src/state/request-limits.ts largeRequests',
  'adapter-redis/src/values/access.ts redisWholeWhenFull',
  'adapter-redis/src/values/stream-count.ts redisStreamCount',
  'state-machine/src/apply/transaction-runner.ts memoryLimit',
  'state-machine/src/bridge/bindings.ts strictBridges',
  'state-machine/src/bridge/procedures.ts strictBridges',
  'state-machine/src/lock/lock-sharing.ts lockLifetimes',
  'state-machine/src/lock/lock-table.ts lockLifetimes',
  'state-machine/src/lock/lock-waiter.ts lockLifetimes',
  'state-machine/src/store/tight-space.ts tenantShares',
  'state-machine/src/tenancy/ledger.ts tenantShares',
  'state-machine/src/tenancy/ledger.ts tenantShares',
  'state-machine/src/waiters/waiter-writes.ts lockLifetimes',
];

it.runIf(isLong)(
  'a stored log needs each branch for a level below the floor',
  async () => {
    const old = (await tryBranches()).filter(({ level }) => level <= FEATURE_LEVEL_FLOOR);
    const unneeded = old.filter(({ neededBy }) => neededBy === undefined).map(({ name }) => name);
    console.log(`${old.length - unneeded.length} of ${old.length} branches are needed`);
    expect(unneeded.sort()).toEqual(UNGUARDED.map((name) => `packages/${name}`).sort());
  },
  1_800_000,
);
