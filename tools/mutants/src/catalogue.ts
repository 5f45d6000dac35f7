import type { ScenarioName } from '@lockstep/simulator';
import { ADAPTERS } from './catalogue/adapters.ts';
import { ARCHIVE } from './catalogue/archive.ts';
import { BRIDGE } from './catalogue/bridge.ts';
import { COMMANDS } from './catalogue/commands.ts';
import { CONSUL } from './catalogue/consul.ts';
import { GROUPS, JOBS } from './catalogue/controller.ts';
import { DEFERRAL_MUTANTS } from './catalogue/deferral.ts';
import { ELECTIONS } from './catalogue/elections.ts';
import { LATE_REQUESTS } from './catalogue/late-requests.ts';
import { LOCKS } from './catalogue/locks.ts';
import { LOG_MUTANTS } from './catalogue/log.ts';
import { MEMBERSHIP } from './catalogue/membership.ts';
import { NOTICES } from './catalogue/notices.ts';
import { READS } from './catalogue/reads.ts';
import { SHARING } from './catalogue/sharing.ts';
import { SNAPSHOTS } from './catalogue/snapshots.ts';
import { STORAGE } from './catalogue/storage.ts';
import { TENANTS } from './catalogue/tenants.ts';
import { TERMS } from './catalogue/terms.ts';
import { TIME } from './catalogue/time.ts';
import { UNDONE } from './catalogue/undone.ts';
import { UPGRADES } from './catalogue/upgrades.ts';
import type { Mutant } from './mutant.ts';

const foundIn = (scenario: ScenarioName, ...groups: (readonly Mutant[])[]): Mutant[] =>
  groups.flat().map((mutant) => ({ scenario, ...mutant }));

/** All mutants, in the order of the table. */
export const MUTANTS: readonly Mutant[] = [
  foundIn('elections', ELECTIONS, LOG_MUTANTS, READS),
  foundIn('deferral', DEFERRAL_MUTANTS),
  foundIn('elections', NOTICES),
  foundIn('membership', MEMBERSHIP),
  foundIn('undeferred', SNAPSHOTS),
  foundIn('power-loss', STORAGE),
  foundIn('quiet-lost-term', TERMS),
  foundIn('undeferred', TIME, COMMANDS, LOCKS),
  foundIn('bridge', BRIDGE),
  foundIn('consul', CONSUL),
  foundIn('undeferred', ADAPTERS),
  foundIn('scheduler', SHARING),
  foundIn('tenants', TENANTS),
  foundIn('upgrade', UPGRADES),
  foundIn('quiet-restores', UNDONE),
  foundIn('backup', ARCHIVE),
  foundIn('give-up', LATE_REQUESTS),
  foundIn('quiet-jobs', JOBS),
  foundIn('groups', GROUPS),
].flat();
