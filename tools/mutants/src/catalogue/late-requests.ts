import type { Mutant } from '../mutant.ts';

const REPLICA = 'packages/replica/src';
const MACHINE = 'packages/state-machine/src';
const ETCD = 'packages/adapter-etcd/src';
const REDIS = 'packages/adapter-redis/src/session';

/** The simulator's first seed whose callers give up. */
const firstSeed = 40_000_000;
const STRANDED_SEEDS_FROM = 40_680_000;
const JAM_SEEDS_FROM = 40_690_000;
export const COMEBACK_SEEDS_FROM = 40_700_000;
export const CUT_OFF_SEEDS_FROM = 40_900_000;
const LATE_EFFECT = ['OneBeliever', 'NoLateWrite'];
const LEFT_BEHIND = ['NoLockLeft', 'NoJobLost'];

/** The rules of docs/internals/late-requests.md. */
export const LATE_REQUESTS: readonly Mutant[] = [
  {
    name: 'freeze-not-backdated',
    title: 'bytes that are read after a freeze count as new',
    firstSeed,
    killedBy: LATE_EFFECT,
    edits: [
      {
        file: `${REPLICA}/clients/arrivals.ts`,
        find: 'if (this.#freeze !== undefined) return this.#freeze;',
        replace: '',
      },
    ],
  },
  {
    name: 'departed-caller-resent',
    title: 'the command of a caller that has gone is sent again',
    firstSeed,
    killedBy: LATE_EFFECT,
    edits: [
      {
        file: `${REPLICA}/requests/forwarder.ts`,
        find: 'if (next.caller?.isGone) this.#withdrawIfLate(next, lateBeforeMs, withdrawal);',
        replace: '',
      },
    ],
  },
  {
    name: 'withdrawn-at-once',
    title: 'a write is withdrawn although its caller closed without waiting',
    firstSeed,
    killedBy: ['SentIsApplied'],
    edits: [
      {
        file: `${REPLICA}/requests/forwarder.ts`,
        find: '!caller.isReading && command.arrival.earliestMs <= lateBeforeMs',
        replace: 'true',
      },
    ],
  },
  {
    name: 'forwarded-without-arrival',
    title: 'the leader dates a forwarded command by its own receipt',
    firstSeed,
    killedBy: LATE_EFFECT,
    edits: [
      {
        file: `${REPLICA}/requests/proposer.ts`,
        find: 'this.queue.push(rest, arrival, nowMs, link.link);',
        replace: 'this.queue.push(rest, undefined, nowMs, link.link);',
      },
    ],
  },
  {
    name: 'strict-by-default',
    title: 'a late write of a waiting caller gives way to any newer value',
    firstSeed,
    killedBy: ['NeverRefused', 'FailoverInvisible'],
    edits: [
      {
        file: `${REPLICA}/requests/run-queue.ts`,
        find: "this.#options.state().option(LATE_REQUESTS_OPTION) === 'strict'",
        replace: 'true',
      },
    ],
  },
  {
    name: 'grant-taken-for-retry',
    title: 'a release at a frozen member is refused after a grant at another',
    firstSeed,
    killedBy: ['NeverRefused'],
    edits: [
      {
        file: `${REPLICA}/requests/run-queue.ts`,
        find: 'isLate || hasDeparted : isDoubted',
        replace: 'isLate || hasDeparted : true',
      },
    ],
  },
  {
    name: 'retry-during-freeze-ignored',
    title: 'a hold that is taken again is not protected',
    firstSeed,
    killedBy: LATE_EFFECT,
    edits: [
      {
        file: `${REPLICA}/requests/recent-changes.ts`,
        find: 'list(hasDeparted ? holds : otherHolds, isAfter);',
        replace: '',
      },
    ],
  },
  {
    name: 'readers-conflict',
    title: 'another reader of a lock counts as a newer hold',
    firstSeed,
    killedBy: ['NeverRefused'],
    edits: [
      {
        file: `${MACHINE}/transaction/late/late-command.ts`,
        find: 'this.#newer.has(memberHash(hash, name))',
        replace: 'this.#newer.has(hash)',
      },
    ],
  },
  {
    name: 'departed-caller-pops',
    title: 'a late pop takes a job for a caller that has gone',
    firstSeed,
    killedBy: ['NoJobLost'],
    edits: [
      {
        file: `${MACHINE}/transaction/late/late-command.ts`,
        find: 'if (this.#hasDeparted && this.#takes) return true;',
        replace: '',
      },
    ],
  },
  {
    name: 'departure-not-reported',
    title: 'the leader does not learn that a caller has gone',
    firstSeed,
    killedBy: ['NoLateWrite', 'NoJobLost'],
    edits: [
      {
        file: `${REPLICA}/loop/peer-input.ts`,
        find: 'if (topic === DEPARTURES)',
        replace: 'if (false)',
      },
    ],
  },
  {
    name: 'same-entry-unprotected',
    title: 'a late command undoes its retry in the same entry',
    firstSeed: JAM_SEEDS_FROM,
    killedBy: LATE_EFFECT,
    edits: [
      {
        file: `${MACHINE}/transaction/late/overtaking.ts`,
        find: 'listed.has(hash) || isInEntry(hash)',
        replace: 'listed.has(hash)',
      },
    ],
  },
  {
    name: 'overtaken-applied',
    title: 'apply keeps a late command that changes a newer value',
    firstSeed,
    killedBy: LATE_EFFECT,
    edits: [
      {
        file: `${MACHINE}/machine.ts`,
        find: 'this.#overtaking?.forbids(this.#run, tx.events)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'overtaken-session-goes-on',
    title: 'the requests after an overtaken ZooKeeper request are applied',
    firstSeed,
    killedBy: ['SessionOrder'],
    edits: [
      {
        file: `${MACHINE}/machine.ts`,
        find: 'tx.attachLease(tx.session.lease);',
        replace: '',
      },
    ],
  },
  {
    name: 'own-key-unconfirmed',
    title: 'a Mutex that finds its own key is not protected from a late Unlock',
    firstSeed,
    killedBy: ['OneBeliever'],
    edits: [
      {
        file: `${ETCD}/procedures/txn.ts`,
        find: 'if (!plan.succeeded) confirmOwnKeys(tx, txn);',
        replace: '',
      },
    ],
  },
  {
    name: 'absent-key-unconfirmed',
    title: 'a late Mutex transaction creates the key that its caller has deleted since',
    firstSeed,
    killedBy: ['NoLockLeft'],
    edits: [
      {
        file: `${ETCD}/procedures/delete-range.ts`,
        find: 'if (record === undefined) confirmKey(tx, ETCD, range.from);',
        replace: '',
      },
    ],
  },
  {
    name: 'unreachable-waiter-served',
    title: 'the waiter of a dead member is given a job',
    firstSeed,
    killedBy: ['NoJobLost'],
    edits: [
      {
        file: `${MACHINE}/waiters/waiter-writes.ts`,
        find: 'tx.unreachable?.includes(waiter.origin)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'clean-up-ends-with-incarnation',
    title: 'a new incarnation drops the pending clean-ups',
    firstSeed,
    killedBy: LEFT_BEHIND,
    edits: [
      {
        file: `${REPLICA}/membership/incarnation.ts`,
        find: 'for (const command of cleanUps) host.forwarder.cleanUp(command);',
        replace: '',
      },
    ],
  },
  {
    name: 'no-clean-up-after-timeout',
    title: 'a command that is applied after its timeout keeps what it got',
    firstSeed,
    killedBy: LEFT_BEHIND,
    edits: [
      {
        file: `${REPLICA}/requests/forwarder.ts`,
        find: 'caller?.appliedLate?.(outcome);',
        replace: ';',
      },
    ],
  },
  {
    name: 'new-leader-serves-dead-waiter',
    title: 'a new leader hands out jobs before it knows which members are alive',
    firstSeed: STRANDED_SEEDS_FROM,
    killedBy: ['NoJobLost'],
    edits: [
      {
        file: `${REPLICA}/leader/reachability.ts`,
        find: 'machine.hasWaitersOf?.(id) !== false',
        replace: 'false',
      },
    ],
  },
  {
    name: 'unapplied-waiter-overlooked',
    title: 'a new leader ignores the waiters that are only in its log',
    firstSeed: STRANDED_SEEDS_FROM,
    killedBy: ['NoJobLost'],
    edits: [
      {
        file: `${REPLICA}/leader/reachability.ts`,
        find: 'machine.appliedIndex < this.#inheritedIndex',
        replace: 'false',
      },
    ],
  },
  {
    name: 'freeze-hides-dead-leader',
    title: 'a leader forgets after a freeze which members were silent',
    firstSeed: STRANDED_SEEDS_FROM,
    killedBy: ['NoJobLost'],
    edits: [
      {
        file: `${REPLICA}/leader/reachability.ts`,
        find: 'this.#listenedMs !== undefined && this.#isSilent',
        replace: 'this.#listenedMs > this.#host.arrivals.thawedMs && this.#isSilent',
      },
    ],
  },
  {
    name: 'slow-member-loses-turn',
    title: 'a new leader passes over the waiters of a member that has not answered yet',
    firstSeed: STRANDED_SEEDS_FROM,
    killedBy: ['TurnKept'],
    edits: [
      {
        file: `${REPLICA}/leader/reachability.ts`,
        find: 'FIRST_ANSWER_MS = 100',
        replace: 'FIRST_ANSWER_MS = 0',
      },
    ],
  },
  {
    name: 'waiter-hidden-by-snapshot',
    title: 'a waiter that was queued within a snapshot stays after its caller has gone',
    firstSeed: STRANDED_SEEDS_FROM,
    killedBy: LEFT_BEHIND,
    edits: [
      {
        file: `${REPLICA}/requests/forwarder.ts`,
        find: 'caller?.skipped?.();',
        replace: '',
      },
    ],
  },
  {
    name: 'clean-up-deletes-retry',
    title: 'a cancelled Lock call deletes the key that its retry has put',
    firstSeed,
    killedBy: ['OneBeliever'],
    edits: [
      {
        file: `${ETCD}/services/queue-keys.ts`,
        find: 'compare: [isUnchanged]',
        replace: 'compare: []',
      },
    ],
  },
  {
    name: 'hang-up-without-reply',
    title: 'Redis hangs up on a write whose outcome is unknown',
    firstSeed,
    killedBy: ['NoEffectTwice'],
    edits: [
      {
        file: `${REDIS}/dispatcher.ts`,
        find: 'const reply = replyOf(failure);',
        replace: "const reply = failure.code === 'UNKNOWN_OUTCOME' ? undefined : replyOf(failure);",
      },
    ],
  },
  {
    name: 'session-holder-not-warned',
    title: "a SESSION holder's connection stays open after its lease",
    firstSeed,
    killedBy: ['OneBeliever'],
    edits: [
      {
        file: `${REDIS}/session-lease.ts`,
        find: 'else if (!isAlone) this.#connection.destroy();',
        replace: '',
      },
    ],
  },
  {
    name: 'held-wait-outlasts-limit',
    title: 'a wait that the scheduler holds back during an outage does not end',
    firstSeed,
    killedBy: ['WaitEnds'],
    edits: [{ file: `${REDIS}/dispatcher.ts`, find: 'call ?? this.#heldWait', replace: 'call' }],
  },
  {
    name: 'wait-outlasts-limit',
    title: 'a member without a quorum does not end a wait at its limit',
    firstSeed,
    killedBy: ['WaitEnds'],
    edits: [
      {
        file: `${REDIS}/wait-table.ts`,
        find: 'if (!isDue && !isCutOff)',
        replace: 'if (!isCutOff)',
      },
    ],
  },
  {
    name: 'queued-request-counts-as-new',
    title: 'a write that waited in its member during an outage counts as new',
    firstSeed: CUT_OFF_SEEDS_FROM,
    killedBy: ['NoLateWrite'],
    edits: [
      { file: `${REPLICA}/clients/arrivals.ts`, find: '? read : now', replace: '? now : now' },
    ],
  },
  {
    name: 'pipeline-keeps-its-end',
    title: 'the writes after a withdrawn one are applied',
    firstSeed: CUT_OFF_SEEDS_FROM,
    killedBy: ['PipelineOrder'],
    edits: [
      {
        file: `${REPLICA}/requests/forwarder.ts`,
        find: 'this.#broken.add(caller.pipeline);',
        replace: ';',
      },
    ],
  },
  {
    name: 'endless-wait-outlasts-quorum',
    title: 'a member without a quorum does not end a wait without a limit',
    firstSeed: CUT_OFF_SEEDS_FROM,
    killedBy: ['WaitEnds'],
    edits: [
      {
        file: `${REDIS}/outage.ts`,
        find: 'session.endWait(isCutOff);',
        replace: 'session.endWait(false);',
      },
    ],
  },
  {
    name: 'sentinel-client-stays',
    title: 'a member without a quorum keeps the clients that Sentinel could move',
    firstSeed: CUT_OFF_SEEDS_FROM,
    killedBy: ['ClientMoves'],
    edits: [{ file: `${REDIS}/outage.ts`, find: 'isNew &&', replace: 'false &&' }],
  },
];
