import type { Difference } from './verdict.ts';

const REDIS = 'packages/adapter-redis/test';
const UP_TO_10 = ['0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0', '0.10.0'];

const UNISSUED_TOKEN = {
  releases: UP_TO_10,
  error: "is above the cluster's revision",
  reason: 'corrected result',
  why: 'It passes a token that the cluster never issued.',
} as const;

/** Tests that rely on a default which was unsafe. */
export const DEFAULT_DIFFERENCES: readonly Difference[] = [
  ...[
    'stat and cons list the connections, conf and envi their pairs',
    'the trace mask is a number of eight bytes behind its word',
  ].map(
    (name): Difference => ({
      releases: UP_TO_10,
      file: 'packages/adapter-zookeeper/test/listener.test.ts',
      test: `four-letter words > ${name}`,
      error: 'is not executed because',
      reason: 'corrected result',
      why: 'As in ZooKeeper, these words need the whitelist.',
    }),
  ),
  {
    ...UNISSUED_TOKEN,
    file: `${REDIS}/fence-check.test.ts`,
    test: 'the fence check > refuses an old token at GUARD HIGH, once a higher one was seen',
  },
  ...['acl.txt', 'fence-listing.txt', 'locks.txt'].map((name) => ({
    ...UNISSUED_TOKEN,
    file: `${REDIS}/scenarios.test.ts`,
    test: `a scenario file shows every reply byte for byte > ${name}`,
  })),
  ...['Express 4', 'Express 5'].map(
    (express): Difference => ({
      releases: UP_TO_10,
      file: 'packages/fencing/test/http-resource.test.ts',
      test: `${express} > warns about \`resource: request.url\`, and refuses a resource that is no name`,
      error: 'Remove the `resource` option',
      reason: 'corrected result',
      why: 'The warning advised removing an option that is now required.',
    }),
  ),
];
