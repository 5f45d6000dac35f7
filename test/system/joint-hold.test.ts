// `lockstep lock` and `lockstep elect` take one hold with one token, at whichever port they ask.
import { describe } from 'vitest';
import { isLinux, PORTS, testTurns } from './joint-hold-site.ts';

// joint-hold-setups.test.ts has the other holders.
describe.runIf(isLinux)('with no login', () =>
  testTurns({ what: 'no login', ways: PORTS, without: /SET NX|service|command|release/ }),
);
