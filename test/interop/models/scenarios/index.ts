import { DAMAGE_SCENARIOS } from './damage.ts';
import { NOTICE_SCENARIOS } from './notice.ts';
import type { Scenario } from './scenario.ts';

export const SCENARIOS: readonly Scenario[] = [...NOTICE_SCENARIOS, ...DAMAGE_SCENARIOS];
