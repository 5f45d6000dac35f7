import { RECOVERY } from './recovery.ts';
import { REQUESTS } from './requests.ts';
import type { Revert } from './revert.ts';
import { SCHEDULER } from './scheduler.ts';
import { SIMULATOR } from './simulator.ts';

export const REVERTS: readonly Revert[] = [RECOVERY, REQUESTS, SCHEDULER, SIMULATOR].flat();
