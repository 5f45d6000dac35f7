// @module-tag alone

import { testPlan } from './as-test.ts';

testPlan('ordinary-day');
