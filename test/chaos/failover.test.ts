// @module-tag alone

import { testPlan } from './as-test.ts';

testPlan('failover');
