// @module-tag search

import { FEATURE_LEVEL_FLOOR } from '@lockstep/model';
import { expect, it } from 'vitest';
import { isLong } from '../../support/rounds.ts';
import { tryBranches } from './branches.ts';

/** Branches that cannot change what a log replays to. */
const OUTSIDE_THE_LOG = [
  // Only a restore or recovery takes them. Its procedure is `offline`, so no log has it.
  'state-machine/src/changes/periods.ts storedChanges',
  'state-machine/src/system/undone.ts undoneRevisions',
  // Below that level, only a member's journal calls them. It has the changes that are replayed.
  'state-machine/src/changes/differences.ts storedChanges',
  'state-machine/src/changes/recorder.ts storedChanges',
];

it.runIf(isLong)(
  'a stored log needs each branch for a level below the floor',
  async () => {
    const old = (await tryBranches()).filter(({ level }) => level <= FEATURE_LEVEL_FLOOR);
    const unneeded = old.filter(({ neededBy }) => neededBy === undefined).map(({ name }) => name);
    console.log(`${old.length - unneeded.length} of ${old.length} branches are needed`);
    expect(unneeded.sort()).toEqual(OUTSIDE_THE_LOG.map((name) => `packages/${name}`).sort());
  },
  1_800_000,
);
