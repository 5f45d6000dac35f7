import type { Mutant } from '../mutant.ts';

const SOURCES = 'packages/adapter-consul/src';

/** The simulator's first seed that can have Consul clients. */
const firstSeed = 2_000_000;

export const CONSUL: readonly Mutant[] = [
  {
    name: 'consul-index-ignores-deletes',
    title: "the index of a Consul prefix leaves out its keys' deletions",
    firstSeed,
    edits: [
      {
        file: `${SOURCES}/local/prefix-scans.ts`,
        find: 'listing.newest = Math.max(listing.newest, value as Revision);',
        replace: 'void value;',
      },
    ],
  },
  {
    name: 'consul-late-release',
    title: 'a Consul release that was given up ends a later acquire of its session',
    firstSeed,
    killedBy: ['ConfirmedStands'],
    edits: [
      {
        file: `${SOURCES}/procedures/txn.ts`,
        find: 'if (endsHold(change) &&',
        replace: 'if (false &&',
      },
    ],
  },
  {
    name: 'consul-session-lasts-one-ttl',
    title: 'a Consul session ends after its TTL, not after twice as long',
    firstSeed,
    killedBy: ['LeaseNeverEarly'],
    edits: [
      {
        file: `${SOURCES}/procedures/sessions.ts`,
        find: 'const TTL_FACTOR = 2;',
        replace: 'const TTL_FACTOR = 1;',
      },
    ],
  },
];
