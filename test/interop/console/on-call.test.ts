// @module-tag release

import { describe, it } from 'vitest';
import { testsWith } from '../../support/tools.ts';
import { Operator } from './operator.ts';
import { proxiedSite } from './proxy.ts';
import { takeShift } from './shift.ts';

describe.runIf(testsWith('chromium'))('an operator behind a reverse proxy', () => {
  const operator = new Operator(proxiedSite);

  it('explains a failure, reruns it, pauses, stops a run and drains a host', async () => {
    await operator.enter();
    await takeShift(operator);
  });
});
