// What a newcomer might type into the manual's search. A model wrote and labelled the questions.

/** The words, and each page that answers them. */
export type Question = readonly [words: string, ...pages: string[]];

export const QUESTIONS: readonly Question[] = [
  ['quick start tutorial', 'docs/getting-started'],
  ['how do I run it in docker', 'docs/install'],
  ['how to acquire a lock in python', 'docs/guides/locks', 'clients/python/'],
  ['golang mutex example', 'docs/guides/fencing-go'],
  ['what is a fencing token', 'docs/concepts', 'docs/guides/fencing'],
  ['make sure a cron job runs on only one server', 'docs/guides/scheduled-jobs'],
  ['spread partitions over my workers', 'docs/guides/shared-work'],
  ['pick one instance as the primary', 'docs/guides/leader-election'],
  ['reload settings when they change', 'docs/guides/shared-configuration'],
  ['graceful shutdown', 'docs/guides/shutting-down'],
  ['mock the server in unit tests', 'docs/guides/testing'],
  ['replace redlock', 'docs/guides/from-redis-locks'],
  ['how many nodes do I need', 'docs/operations/sizing'],
  ['deploy to production with high availability', 'docs/operations/cluster'],
  ['enable ssl', 'docs/operations/tls'],
  ['require a password', 'docs/operations/passwords'],
  ['force unlock', 'docs/operations/troubleshooting'],
  ['who is holding the lock', 'docs/operations/troubleshooting'],
  ['replace a dead node', 'docs/operations/membership'],
  ['update to a new version without downtime', 'docs/operations/upgrade'],
  ['what happens in a split brain', 'docs/operations/fault-model'],
  ['is there a web ui', 'docs/operations/console'],
  ['how fast is it', 'docs/performance'],
  [
    'LockLostError: "stock" (token 7) is no longer held: the cluster confirmed no renewal in time',
    'docs/operations/troubleshooting',
  ],
  [
    'UnreachableError: The cluster did not answer within 10000 ms',
    'docs/operations/troubleshooting',
  ],
  ['connect ECONNREFUSED 127.0.0.1:2379', 'docs/operations/troubleshooting'],
  ['address already in use', 'docs/operations/troubleshooting'],
  [
    'etcdserver: mvcc: database space exceeded',
    'docs/operations/memory',
    'docs/guides/errors-and-retries',
  ],
  ['etcdserver: request timed out', 'docs/guides/errors-and-retries'],
  ['KeeperErrorCode = ConnectionLoss', 'docs/guides/errors-and-retries'],
  [
    "FENCED Stale token 2 for 'order:7', current is 3",
    'docs/guides/fencing',
    'docs/guides/errors-and-retries',
  ],
];
