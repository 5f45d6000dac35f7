// @module-tag change

import { testPlan } from './as-test.ts';

testPlan('deposed-leader');
