import { expect, it, onTestFinished } from 'vitest';
import { Hunter } from '../src/hunter.ts';
import type { Mutant } from '../src/mutant.ts';

it('reports a mutant that does not run, also if only one invariant may kill it', async () => {
  const mutant: Mutant = {
    name: 'stale',
    title: 'its replacement names a variable that is gone',
    scenario: 'exit',
    killedBy: ['SentIsApplied'],
    edits: [
      {
        file: 'packages/replica/src/requests/forwarder.ts',
        find: 'if (next.caller?.isGone)',
        replace: 'if (isGone)',
      },
    ],
  };
  const hunter = new Hunter([mutant]);
  onTestFinished(() => hunter.close());
  await expect(hunter.hunt(mutant, [1], 60)).rejects.toThrow(/stale does not run.*isGone/s);
}, 120_000);
