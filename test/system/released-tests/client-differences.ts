import type { Difference } from './verdict.ts';

type Row = readonly [file: string, test: string, error: string];

const because = (why: string, releases: string[], ...rows: Row[]): Difference[] =>
  rows.map(([name, test, error]) => {
    const file = `packages/client/test/${name}.test.ts`;
    return { releases, file, test, error, reason: 'corrected result', why };
  });

const LEFT_TO_EXPIRE = 'A close leaves a hold that the program has not released to expire.';
const SINCE_0_7 = ['0.7.0', '0.8.0', '0.9.0', '0.10.0'];

export const CLIENT_DIFFERENCES: readonly Difference[] = [
  ...because(
    LEFT_TO_EXPIRE,
    ['0.6.0', ...SINCE_0_7],
    [
      'closing',
      'does not wait for ever for a release, or for work',
      'to deeply equal [ true, [] ]',
    ],
  ),
  ...because(
    LEFT_TO_EXPIRE,
    ['0.5.0', '0.6.0', ...SINCE_0_7],
    ['failures', 'renews many holds on one stream', 'to match object { count: +0 }'],
  ),
  ...because(
    LEFT_TO_EXPIRE,
    ['0.5.0', ...SINCE_0_7],
    [
      'locks',
      'close cancels waits, and releases only after the work has stopped',
      'equal [ [], [] ]',
    ],
  ),
  ...because(
    "withLock's signal fires after the grace, and the result then does not count.",
    ['0.6.0'],
    ['closing', 'work that finishes after a close can read, write and succeed', 'was closed'],
    ['closing', 'work that finishes after a step-down can read, write and succeed', 'step down'],
    ['closing', 'rejects work that gives up, or loses its lock, during a close', 'resolved'],
    ['locks', 'close cancels waits, and releases only after the work has stopped', "be 'finished'"],
  ),
  ...because(
    'A close keeps every hold until its release or the end of the grace.',
    ['0.6.0'],
    ['closing', 'does not wait for a holder that never took the signal', 'timed out'],
  ),
  ...because(
    'Nested names are unrelated locks.',
    ['0.6.0'],
    ['several-locks', 'withLocks > refuses the arguments of case 4', 'resolved'],
  ),
  ...because(
    'A release is a transaction, and leaves the lease for the next hold.',
    ['0.5.0', '0.6.0'],
    ['locks', "a lock > is etcd's key, and its token is the create revision", 'TTL: -1'],
    [
      'locks',
      'a lock > is granted in order of arrival, and a release wakes only the next waiter',
      'to be called 10 times',
    ],
  ),
];
