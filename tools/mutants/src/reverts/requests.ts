import type { Edit } from '../mutant.ts';
import { asMutant, type Revert } from './revert.ts';

const REPLICA = 'packages/replica/src';

/** A new incarnation fails the former one's commands before it submits its hello. */
const FAILS_BEFORE_HELLO: readonly Edit[] = [
  {
    file: `${REPLICA}/requests/forwarder.ts`,
    find: 'const former = this.#reset();',
    replace: `const former = this.#reset();
          this.#fail(former.filter((one) => !(areVoid && isStillWanted(one))), 'NOT_READY');`,
  },
  {
    file: `${REPLICA}/requests/forwarder.ts`,
    find: "this.#fail(failed, 'NOT_READY');",
    replace: '',
  },
];

/** Fixes of clients' requests, locks and watches. */
export const REQUESTS: readonly Revert[] = [
  {
    name: 'clean-up-at-new-incarnation',
    title: "a failed command's clean-up takes the sequence of the new incarnation's hello",
    test: { file: 'packages/replica/test/forwarder.test.ts', name: 'hello precedes the clean-up' },
    failure: /expected '1: clean-up hello'/,
    edits: FAILS_BEFORE_HELLO,
  },
  {
    name: 'hello-not-first',
    title: "a failed command's retry takes the sequence of the new incarnation's hello",
    test: { file: 'packages/replica/test/incarnation.test.ts', name: 'opens with its hello' },
    failure: /a command precedes the hello/,
    edits: [
      ...FAILS_BEFORE_HELLO,
      {
        file: `${REPLICA}/membership/incarnation.ts`,
        find: 'host.forwarder.restart(',
        replace: 'this.#renewing = false; host.forwarder.restart(',
      },
    ],
  },
  {
    name: 'extended-after-lapse',
    title: "an extension does not renew the holder's own lifetime once that has run out",
    test: {
      file: 'packages/adapter-redis/test/late-requests.test.ts',
      name: 'an EXTEND holds although only a late request',
    },
    failure: /expected ':-2/,
    edits: [
      {
        file: 'packages/state-machine/src/lock/lock-lifetimes.ts',
        find: 'one.lease === NO_LEASE || reader.lease(one.lease)',
        replace: 'endOf(one) > reader.time && (one.lease === NO_LEASE || reader.lease(one.lease))',
      },
    ],
  },
  {
    // This case has no code of its own. The default rule for late requests covers it.
    name: 'leader-restarts-at-once',
    ...asMutant('strict-by-default'),
    failure: /^FailoverInvisible:/,
  },
  {
    name: 'leaves-before-grant',
    title: 'a freeze does not count in the wait of a caller that has gone',
    test: {
      file: 'tools/simulator/test/directed-callers.test.ts',
      name: 'leaves just before its grant',
    },
    failure: /expected 'gone' to be null/,
    edits: [
      {
        file: 'packages/adapter-redis/src/session/open-calls.ts',
        find: 'Math.min(call.submittedMs, call.arrival?.earliestMs ?? call.submittedMs)',
        replace: 'call.submittedMs',
      },
    ],
  },
  {
    name: 'progress-during-create',
    title: 'a watch is confirmed before it is registered',
    failure: /^WatchBookmarkable:/,
    edits: [
      {
        file: 'packages/adapter-etcd/src/services/watch.ts',
        find: 'for progress. this.#output.notice(id, { created: true });',
        replace: '',
      },
      {
        file: 'packages/adapter-etcd/src/services/watch.ts',
        find: 'if (watcher.live) this.#server.hub.add(watcher); else {',
        replace: `if (watcher.live) this.#server.hub.add(watcher);
          this.#output.notice(id, { created: true });
          if (!watcher.live) {`,
      },
    ],
  },
  {
    name: 'push-at-dead-leader',
    title: 'a new leader does not wait to learn which members are alive',
    test: {
      file: 'tools/simulator/test/directed-callers.test.ts',
      name: 'the leader is dead and still connected',
    },
    failure: /expected undefined .* 'jobs', 'one'/,
    edits: [
      {
        file: `${REPLICA}/leader/reachability.ts`,
        find: 'if (this.#listenedMs !== undefined) return false;',
        replace: 'return false;',
      },
    ],
  },
  {
    name: 'reads-out-of-order',
    title: 'a read overtakes an earlier one whose answer was lost',
    test: {
      file: 'packages/replica/test/reader.test.ts',
      name: 'when the answer to the first is lost',
    },
    failure: /expected \[ 'b', 'a'/,
    edits: [
      {
        file: `${REPLICA}/requests/reader.ts`,
        find: 'let at = 0; at < count',
        replace: 'let at = Math.max(0, count - 1); at < count',
      },
      {
        file: `${REPLICA}/requests/reader.ts`,
        find: 'withoutFirst(this.#asked, count)',
        replace: 'this.#asked.filter((_, at) => at !== count - 1)',
      },
    ],
  },
  {
    name: 'release-after-thaw',
    title: 'requests are dated back to a freeze only for a number of polls',
    test: { file: 'packages/replica/test/arrivals.test.ts', name: 'for 15 ms after the thaw' },
    failure: /expected \[ \+0, \+0, 912/,
    edits: [
      {
        file: `${REPLICA}/arrivals/freeze-watch.ts`,
        find: '|| passedMs < BACKLOG_MS_MIN',
        replace: '',
      },
    ],
  },
  {
    name: 'release-in-a-hand-over',
    title: 'a new leader takes the grant before a freeze for newer than its release',
    test: {
      file: 'packages/replica/test/run-queue.test.ts',
      name: 'a new leader compares a grant',
    },
    failure: /expected \[ 2 \] to deeply equal \[ \+0 \]/,
    edits: [
      {
        file: `${REPLICA}/requests/unlisted-changes.ts`,
        find: 'this.#listSinceRead(this.#undated, run, CLOCK_MARGIN_MS);',
        replace:
          'for (const holds of Object.values(this.#undated)) ' +
          'this.#list(holds, loggedAfterArrival(run, this.#nowMs));',
      },
    ],
  },
  {
    name: 'release-queued-through-failover',
    title: "a new leader does not protect a member's own newer holds",
    test: {
      file: 'packages/replica/test/run-queue.test.ts',
      name: 'a new leader judges a release',
    },
    failure: /expected \[ \+0 \] to deeply equal \[ 2 \]/,
    edits: [
      {
        file: `${REPLICA}/requests/recent-changes.ts`,
        find: 'holds.listUndatedSinceRead(run);',
        replace: '',
      },
    ],
  },
  {
    name: 'fast-clock-in-a-freeze',
    title: "a member's fast clock makes its earlier renewal seem newer than the release",
    test: {
      file: 'packages/replica/test/run-queue.test.ts',
      name: "compared with its origin's own holds",
    },
    failure: /expected \[ 2 \] to deeply equal \[ \+0 \]/,
    edits: [
      {
        file: `${REPLICA}/requests/unlisted-changes.ts`,
        find: 'originMs > run.originMs + CLOCK_MARGIN_MS',
        replace: 'originMs > run.earliestMs + CLOCK_MARGIN_MS',
      },
    ],
  },
  {
    name: 'renewals-fill-the-backlog',
    title: 'renewals wait for their batch although their backlog stops proposals',
    test: {
      file: 'packages/replica/test/checkpoint-writer.test.ts',
      name: 'lets renewals wait only below',
    },
    failure: /batches: expected \+0 to be 1/,
    edits: [
      {
        file: `${REPLICA}/checkpoint/checkpoint-writer.ts`,
        find: '&& this.backlogBytes <= backlogBytesMax',
        replace: '',
      },
    ],
  },
  {
    name: 'resent-command-proposed-twice',
    title: 'the leader proposes every copy of a resent command',
    test: {
      file: 'packages/replica/test/proposer.test.ts',
      name: 'proposes a command once, however often',
    },
    failure: /expected \[ 'a b', 'a b'/,
    edits: [
      {
        file: `${REPLICA}/requests/proposer.ts`,
        find: 'if (end <= expected) return 0; known.expected = end;',
        replace: 'known.expected = Math.max(expected, end);',
      },
      {
        file: `${REPLICA}/requests/proposer.ts`,
        find: 'this.queue.push(rest,',
        replace: 'this.queue.push(run,',
      },
    ],
  },
  {
    name: 'unreachable-between-turns',
    title: 'a missed turn stays closed if an unreachable waiter follows it',
    test: { file: 'test/system/bridge-rules.test.ts', name: 'opens a missed turn although' },
    failure: /the token: expected 0/,
    edits: [
      {
        file: 'packages/state-machine/src/bridge/turns.ts',
        find: 'nextInLine(tx, lock)?.role',
        replace: 'headOf(tx, lock.name)?.role',
      },
    ],
  },
  {
    name: 'wait-held-by-scheduler',
    ...asMutant('held-wait-outlasts-limit'),
    failure: /^WaitEnds:/,
  },
  {
    name: 'killed-as-outage-ends',
    ...asMutant('followed-command-withdrawn'),
    test: {
      file: 'tools/simulator/test/directed-callers.test.ts',
      name: 'killed just as an outage ends',
    },
    failure: /expected '-1' to be '9'/,
  },
  {
    name: 'cancelled-before-the-log',
    title: 'a cancelled etcd put is dropped after the shortest wait for the scheduler',
    test: {
      file: 'tools/simulator/test/directed-callers.test.ts',
      name: 'puts its key after a short wait',
    },
    failure: /to deeply equal \[ 'job' \]/,
    edits: [
      {
        file: 'packages/adapter-etcd/src/local/call-waiter.ts',
        find: 'this.#clock.monotonicMs() - this.arrival.latestMs <= LATE_MS',
        replace: 'false',
      },
    ],
  },
  {
    name: 'cancelled-lock-starts',
    title: 'a cancelled Lock call puts its key, which must then be deleted',
    test: {
      file: 'tools/simulator/test/directed-callers.test.ts',
      name: 'takes no lock for a caller that has cancelled',
    },
    failure: /expected \[ 'job\/1'/,
    edits: [
      {
        file: 'packages/adapter-etcd/src/services/queue-entry.ts',
        find: 'endsWithCall: true,',
        replace: '',
      },
    ],
  },
  {
    name: 'departed-pipeline-sent',
    ...asMutant('departed-caller-resent'),
    test: {
      file: 'packages/replica/test/late-requests.test.ts',
      name: 'is withdrawn with its pipeline',
    },
    failure: /to deeply equal \[ 'sent and closed' \]/,
  },
  {
    name: 'waits-held-in-an-outage',
    ...asMutant('held-wait-outlasts-limit'),
    test: {
      file: 'tools/simulator/test/directed-callers.test.ts',
      name: 'the waits that the scheduler holds back',
    },
    failure: /unanswered waits/,
  },
  {
    name: 'waiter-hidden-by-snapshot',
    ...asMutant('waiter-hidden-by-snapshot'),
    failure: /^NoJobLost: waitWithinSnapshot/,
  },
  {
    name: 'replaced-caller-seems-reading',
    title: 'a closed client that seems to be reading builds on the value that replaced its own',
    test: { file: 'packages/replica/test/forwarder.test.ts', name: 'seems to be reading' },
    failure: /state: 'doubted'/,
    edits: [
      {
        file: `${REPLICA}/requests/caller-reports.ts`,
        find: 'this.#replaced.add(pipeline);',
        replace: ';',
      },
    ],
  },
];
