import { CLIENT_DIFFERENCES } from './client-differences.ts';
import { DEFAULT_DIFFERENCES } from './default-differences.ts';
import { SESSION_DIFFERENCES } from './session-differences.ts';
import type { Difference } from './verdict.ts';

const REDIS = 'packages/adapter-redis/test';

/** Tests that differ for one reason, each with its error. */
const alike = (
  shared: Omit<Difference, 'test' | 'error'>,
  errors: Readonly<Record<string, string>>,
): Difference[] => Object.entries(errors).map(([test, error]) => ({ ...shared, test, error }));

const BUDGET_ADVICE = {
  releases: ['0.5.0'],
  error: 'was undone: split it, or raise the cluster option transaction-steps',
  reason: 'corrected result',
  why: 'The error lacked the next step. It begins as before.',
} as const;

const LARGE_REQUEST = {
  releases: ['0.5.0', '0.6.0', '0.7.0', '0.8.0'],
  reason: 'corrected result',
  why: 'It expects the refusal of a request that Redis serves.',
} as const;

const ONE_HOLDER = {
  releases: ['0.6.0'],
  file: 'test/system/one-holder/one-holder.test.ts',
  reason: 'rule for late requests',
} as const;

const afterStall = (request: string): string =>
  `after a stall ${JSON.stringify(request)} runs only for a client that is still connected`;

export const DIFFERENCES: readonly Difference[] = [
  ...CLIENT_DIFFERENCES,
  ...DEFAULT_DIFFERENCES,
  ...SESSION_DIFFERENCES,
  {
    releases: ['0.5.0', '0.6.0', '0.7.0'],
    file: `${REDIS}/give-back.test.ts`,
    test: 'a share that comes again by the queue is not given back for the one before',
    error: 'Test timed out',
    reason: 'internals',
    why: 'It waits for six commands in a stalled log. Later releases run it without the scheduler.',
  },
  {
    releases: ['0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0'],
    file: 'packages/adapter-etcd/test/listener.test.ts',
    test: 'HTTP/1 on the same port > cuts off a request whose headers have no end',
    error: 'Test timed out',
    reason: 'corrected result',
    why: 'As in etcd, headers may take 5 minutes instead of 5 s.',
  },
  {
    ...LARGE_REQUEST,
    file: `${REDIS}/server.test.ts`,
    test: 'the server > lets all scripts of an EXEC share one budget',
    error: '*20',
  },
  {
    ...LARGE_REQUEST,
    file: `${REDIS}/server.test.ts`,
    test: 'the server > refuses what is too large for one entry, and goes on',
    error: 'ERR command of 5',
  },
  {
    ...LARGE_REQUEST,
    file: `${REDIS}/streams.test.ts`,
    test: 'finds, counts and removes entries of a long stream',
    error: "to contain 'exceeds its budget'",
  },
  ...['BRPOP q 0', 'BLMOVE q taken RIGHT LEFT 0', 'BZPOPMIN q 0', 'XREAD BLOCK 0 STREAMS q 0'].map(
    (pop): Difference => ({
      releases: ['0.7.0'],
      file: `${REDIS}/stopping.test.ts`,
      test: `a stopping member gives ${pop} no job, and serves its other connection`,
      error: "Cannot read properties of undefined (reading '1')",
      reason: 'internals',
      why: "It mocks the workers' timer, which starts only after their waits have left the log.",
    }),
  ),
  ...[
    'answers a read-only script that never ends, alone and behind a write',
    'refuses a reply of many copies of a large value, in MULTI and alone',
    'counts the bytes that changes of a large value go through',
    'spends the budget on patterns that take long to match',
    'undoes a script that never ends, and goes on',
  ].map((name) => ({
    ...BUDGET_ADVICE,
    file: `${REDIS}/server.test.ts`,
    test: `the server > ${name}`,
  })),
  {
    ...BUDGET_ADVICE,
    file: `${REDIS}/scenarios.test.ts`,
    test: 'a scenario file shows every reply byte for byte > scripts.txt',
  },
  {
    releases: ['0.5.0'],
    file: `${REDIS}/server.test.ts`,
    test: 'the server > closes the connection when the outcome is unknown',
    error: '-ERR the command may or may not have',
    reason: 'corrected result',
    why: 'After a hang-up, ioredis sent the write again, and it was applied twice.',
  },
  ...alike(
    {
      releases: ['0.5.0'],
      file: 'packages/adapter-zookeeper/test/reading-modes.test.ts',
      reason: 'corrected result',
      why: 'As in ZooKeeper, read-only mode begins only after two seconds without a majority.',
    },
    {
      'read-only mode > others are sent away without an answer': "undefined to be 'destroy'",
      'read-only mode > a session that lives may be read under, with its password':
        'no answer to the handshake',
    },
  ),
  ...alike(
    {
      releases: ['0.5.0'],
      file: `${REDIS}/late-requests.test.ts`,
      reason: 'rule for late requests',
      why: "A closed connection's request is applied, because the hold is older than the request.",
    },
    {
      [afterStall('LOCK RELEASE l A')]: "expected ':-2",
      [afterStall('LOCK FORCE l')]: "expected ':-2",
      [afterStall('SET l A XX PX 1 FENCE')]: "expected ':1",
      [afterStall('MULTI\r\nLOCK FORCE l\r\nEXEC')]: "expected ':-2",
    },
  ),
  ...['leader', 'follower'].flatMap((role) =>
    ['reset', 'delay', 'freeze'].map((fault) => ({
      ...ONE_HOLDER,
      test: `a request that its caller gave up at a ${role} > undoes nothing after a ${fault}`,
      error: '"Redis INCR": "101"',
      why: 'Counters never conflict, and a plain write applies if its caller gave up unseen.',
    })),
  ),
  ...['leader', 'follower'].flatMap((role) =>
    ['reset', 'delay', 'freeze'].map((fault) => ({
      ...ONE_HOLDER,
      releases: ['0.7.0'],
      test: `a request that its caller gave up at a ${role}, by the rule holds > undoes nothing after a ${fault}`,
      error: '"etcd Unlock that is not cancelled": undefined',
      why: 'A caller that gives up unseen after 0.4 s looks like one that waits, and is not judged.',
    })),
  ),
  ...['freeze', 'delay'].map((fault) => ({
    ...ONE_HOLDER,
    releases: ['0.7.0'],
    file: 'test/system/one-holder/pause.test.ts',
    test: `after a ${fault}, Redis judges each request of a caller that waits`,
    error: "expected [ [ 'INCR K', '2' ]",
    why: 'As on Redis, a waiting caller ends a newer hold instead of being refused.',
  })),
  ...[
    'LOCK RELEASE KEY A',
    'LOCK FORCE KEY',
    'SET KEY A XX PX 1 FENCE',
    'MULTI\r\nLOCK FORCE KEY\r\nEXEC',
  ].map((line) => ({
    ...ONE_HOLDER,
    test: `after a freeze, ${JSON.stringify(line)} runs only for a client that is still connected`,
    error: 'to be greater than 60000',
    why: "A closed connection's request is applied, because the hold is older than the request.",
  })),
];
