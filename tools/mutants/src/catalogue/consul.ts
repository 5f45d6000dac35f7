import type { Mutant } from '../mutant.ts';

const SOURCES = 'packages/adapter-consul/src';

export const CONSUL: readonly Mutant[] = [
  {
    name: 'consul-index-ignores-deletes',
    title: "the index of a Consul prefix leaves out its keys' deletions",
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
