// @module-tag release

import { testPlan } from './as-test.ts';

testPlan('bridge');
