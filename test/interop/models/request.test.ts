// @module-tag release

import { describe, expect, it } from 'vitest';
import { testsWith } from '../../support/tools.ts';
import { type Search, Verifier } from './spin.ts';

async function verify(...defines: string[]): Promise<Search> {
  const verifier = await Verifier.compile('request.pml', defines, '-O0');
  return verifier.search().finally(() => verifier.remove());
}

const RELEASE_0_5_0 = 'NO_OVERTAKING NO_CONFIRMATION NO_BACKDATING NO_REWRITE NO_CONDITION';

describe.runIf(testsWith('spin'))("the model of a request's life", () => {
  it.each(['MUTEX SEEN', 'MUTEX AGED', 'QUEUE SEEN', 'QUEUE AGED', 'VALUE SEEN', 'VALUE STRICT'])(
    'keeps the belief of the program %s',
    async (program) => {
      expect((await verify(...program.split(' '))).violated).toBe(undefined);
    },
  );

  it.each(['MUTEX', 'VALUE', 'QUEUE'])(
    'refuses a patient %s only by the strict rule',
    async (program) => {
      expect((await verify(program, 'PATIENT')).violated).toBe(undefined);
      expect((await verify(program, 'PATIENT', 'STRICT')).violated).toContain('isVoid');
    },
  );

  it.each(['VALUE AGED', 'MUTEX'])('misleads %s if it gives up unseen', async (program) => {
    expect((await verify(...program.split(' '))).violated).toContain('belief');
  });

  it.each([
    ['MUTEX', `SEEN ${RELEASE_0_5_0}`],
    ['VALUE', `SEEN ${RELEASE_0_5_0}`],
    ['MUTEX', 'SEEN NO_OVERTAKING'],
    ['MUTEX', 'SEEN NO_CONFIRMATION'],
    ['VALUE', 'SEEN NO_BACKDATING'],
    ['QUEUE', 'SEEN NO_REWRITE'],
    ['QUEUE', 'AGED NO_CONDITION'],
  ])('misleads the program %s with %s', async (program, removed) => {
    expect((await verify(program, ...removed.split(' '))).violated).toContain('belief');
  });
});
