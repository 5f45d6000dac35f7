import type { Mutant } from '../mutant.ts';

/** The simulator's first seed that can have careless clients. */
const firstSeed = 5_000_000;

export const SHARING: readonly Mutant[] = [
  {
    name: 'no-scheduler',
    title: "clients' work starts at once, in the order of its arrival",
    firstSeed,
    killedBy: ['RenewerKeepsLease'],
    edits: [
      {
        file: 'packages/replica/src/replica.ts',
        find: 'loop.settings.isFair',
        replace: 'false',
      },
    ],
  },
];
