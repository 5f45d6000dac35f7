// @module-tag release

import { testPlan } from './as-test.ts';

testPlan('everything');
testPlan('upgrade');
testPlan('full-disks');
testPlan('mixed-lock');
