import type { Difference } from './verdict.ts';

const SHARED = {
  releases: ['0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0'],
  file: 'packages/adapter-zookeeper/test/session.test.ts',
  reason: 'corrected result',
} as const;

const ANSWERED_FIRST = 'It expects a reply before a renewal covers it, which ended sessions early.';
const CLOSED =
  'The reply is still withheld. The connection stays open while its session is renewed.';

/** Tests of when a ZooKeeper session is renewed. */
export const SESSION_DIFFERENCES: readonly Difference[] = [
  ...[
    'a connection whose renewals are not confirmed closes while its session lives',
    'a ping is not answered while a renewal is outstanding in the last third',
  ].map((name) => ({
    ...SHARED,
    test: `session life > ${name}`,
    error: 'expected the reply to 1',
    why: ANSWERED_FIRST,
  })),
  {
    ...SHARED,
    test: 'session life > a session that its member learns of when it may be over already is not opened',
    error: 'no answer to the handshake',
    why: ANSWERED_FIRST,
  },
  ...[
    'a ping behind a write is not answered once the session may have ended elsewhere',
    ...['ping', 'read', 'sync'].map(
      (request) =>
        `a ${request} after a silence of over two thirds of the timeout > is not answered if the renewal fails`,
    ),
  ].map((name) => ({
    ...SHARED,
    test: `session life > ${name}`,
    error: "expected undefined to be 'destroy'",
    why: CLOSED,
  })),
  {
    ...SHARED,
    test: 'session life > a member that stood still for long answers nobody who was there before',
    error: "expected [ { kind: 'reply', xid: -2",
    why: 'The session is renewed first. Closing instead disconnected clients that ping rarely.',
  },
  {
    ...SHARED,
    file: 'packages/adapter-zookeeper/test/tree.test.ts',
    test: 'ephemeral nodes > the lowest number of ephemeral sequential siblings is shown as the holder',
    error: '"leaseMsLeft": 12000',
    why: "A session's lease has a margin, so that it cannot end early.",
  },
];
