// @module-tag release

import { testPlan } from './as-test.ts';

testPlan('holders');
testPlan('holders-short-limits');
