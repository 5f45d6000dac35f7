import type { Mutant } from '../mutant.ts';

const REPLICA = 'packages/replica/src';
const MACHINE = 'packages/state-machine/src';
const ETCD = 'packages/adapter-etcd/src';
const REDIS = 'packages/adapter-redis/src/session';

const LATE_EFFECT = ['OneBeliever', 'NoLateWrite'];
const LEFT_BEHIND = ['NoLockLeft', 'NoJobLost'];

/** The rules of docs/internals/late-requests.md. */
export const LATE_REQUESTS: readonly Mutant[] = [
  {
    name: 'freeze-not-backdated',
    title: 'bytes that are read after a freeze count as new',
    scenario: 'frozen-member',
    killedBy: LATE_EFFECT,
    edits: [
      {
        file: `${REPLICA}/arrivals/arrivals.ts`,
        find: 'if (backlogStart !== undefined) return { ...backlogStart, latestMs };',
        replace: '',
      },
    ],
  },
  {
    name: 'departed-caller-resent',
    title: 'the command of a caller that has gone is sent again',
    scenario: 'strict-pop',
    killedBy: ['NoJobLost'],
    edits: [
      {
        file: `${REPLICA}/requests/forwarder.ts`,
        find: 'if (next.caller?.isGone) this.#withdrawIfLate(next, lateBeforeMs, isStrict);',
        replace: '',
      },
    ],
  },
  {
    name: 'withdrawn-at-once',
    title: 'a write is withdrawn although its caller closed without waiting',
    killedBy: ['SentIsApplied'],
    edits: [
      {
        file: `${REPLICA}/requests/forwarder.ts`,
        find: '!isSpared && command.arrival.earliestMs <= lateBeforeMs',
        replace: 'isStrict',
      },
    ],
  },
  {
    name: 'forwarded-without-arrival',
    title: 'the leader dates a forwarded command by its own receipt',
    scenario: 'frozen-member',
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
    scenario: 'patient',
    killedBy: ['NeverRefused', 'FailoverInvisible'],
    edits: [
      {
        file: `${REPLICA}/requests/newer-lists.ts`,
        find: "cluster.option(LATE_REQUESTS_OPTION) === 'strict'",
        replace: 'true',
      },
    ],
  },
  {
    name: 'grant-taken-for-retry',
    title: 'a release at a frozen member is refused after a grant at another',
    scenario: 'patient',
    killedBy: ['NeverRefused'],
    edits: [
      {
        file: `${REPLICA}/requests/run-queue.ts`,
        find: "return undoes(state, 'endsHold');",
        replace: 'return true;',
      },
    ],
  },
  {
    name: 'retry-during-freeze-ignored',
    title: 'a hold that is taken again is not protected',
    scenario: 'frozen-member',
    killedBy: LATE_EFFECT,
    edits: [
      {
        file: `${REPLICA}/requests/recent-changes.ts`,
        find: 'holds.listOthers(run, 0);',
        replace: '',
      },
    ],
  },
  {
    name: 'readers-conflict',
    title: 'another reader of a lock counts as a newer hold',
    scenario: 'exit',
    killedBy: ['SentIsApplied'],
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
    scenario: 'exit',
    killedBy: ['NoJobLost'],
    edits: [
      {
        file: `${MACHINE}/transaction/late/late-command.ts`,
        find: 'if (this.#forbidsTaking && this.#takes) return true;',
        replace: '',
      },
    ],
  },
  {
    name: 'departure-not-reported',
    title: 'the leader does not learn that a caller has gone',
    scenario: 'exit',
    killedBy: ['NoLateWrite', 'NoJobLost'],
    edits: [
      {
        file: `${REPLICA}/loop/peer-input.ts`,
        find: 'this.#parts.proposer.queue.departed(link.member, decodeDoubts(payload));',
        replace: '',
      },
    ],
  },
  {
    name: 'same-entry-unprotected',
    title: 'a late command undoes its retry in the same entry',
    scenario: 'jam',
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
    scenario: 'frozen-member',
    title: 'apply keeps a late command that changes a newer value',
    killedBy: LATE_EFFECT,
    edits: [
      {
        file: `${MACHINE}/apply/transaction-runner.ts`,
        find: 'overtaking?.forbids(tx.events)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'overtaken-session-goes-on',
    title: 'the requests after an overtaken ZooKeeper request are applied',
    scenario: 'unseen-close',
    killedBy: ['SessionOrder'],
    edits: [
      {
        file: `${MACHINE}/apply/transaction-runner.ts`,
        find: 'tx.attachLease(tx.session.lease);',
        replace: '',
      },
    ],
  },
  {
    name: 'own-key-unconfirmed',
    title: 'a Mutex that finds its own key is not protected from a late Unlock',
    scenario: 'frozen-member',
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
    scenario: 'unseen-close',
    killedBy: ['NoLockLeft'],
    edits: [
      {
        file: `${ETCD}/procedures/delete-range.ts`,
        find: 'if (record === undefined) confirmKey(tx, ETCD, key);',
        replace: '',
      },
    ],
  },
  {
    name: 'unreachable-waiter-served',
    title: 'the waiter of a dead member is given a job',
    scenario: 'stranded',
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
    scenario: 'stranded',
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
    scenario: 'stranded',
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
    scenario: 'stranded',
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
    scenario: 'stranded',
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
    scenario: 'stranded',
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
    scenario: 'lasting-cut',
    killedBy: ['NoEffectTwice'],
    edits: [
      {
        file: `${REDIS}/open-calls.ts`,
        find: 'const reply = replyOf(failure);',
        replace: "const reply = failure.code === 'UNKNOWN_OUTCOME' ? undefined : replyOf(failure);",
      },
    ],
  },
  {
    name: 'session-holder-not-warned',
    title: "a SESSION holder's connection stays open after its lease",
    scenario: 'lasting-cut',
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
    killedBy: ['WaitEnds'],
    edits: [
      {
        file: `${REDIS}/outage.ts`,
        find: 'const { wait } = session;',
        replace: "const wait = session.wait?.state === 'held' ? undefined : session.wait;",
      },
    ],
  },
  {
    name: 'wait-outlasts-limit',
    title: 'a member without a quorum does not end a wait at its limit',
    scenario: 'lasting-cut',
    killedBy: ['WaitEnds'],
    edits: [
      {
        file: `${REDIS}/outage.ts`,
        find: '(isStalled || wait?.isRequeued) &&',
        replace: 'isCutOff &&',
      },
    ],
  },
  {
    name: 'queued-request-counts-as-new',
    title: 'a write that waited in its member during an outage counts as new',
    scenario: 'unseen-close',
    killedBy: ['NoLateWrite'],
    edits: [
      { file: `${REPLICA}/arrivals/arrivals.ts`, find: '? read : now', replace: '? now : now' },
    ],
  },
  {
    name: 'pipeline-keeps-its-end',
    title: 'the writes after a dropped one are applied',
    scenario: 'closed-pipeline',
    killedBy: ['NoHoles'],
    edits: [
      {
        file: `${REPLICA}/requests/caller-reports.ts`,
        find: 'this.#broken.add(pipeline);',
        replace: ';',
      },
    ],
  },
  {
    name: 'endless-wait-outlasts-quorum',
    title: 'a member without a quorum does not end a wait without a limit',
    scenario: 'cut-off',
    killedBy: ['WaitEnds'],
    edits: [
      {
        file: `${REDIS}/outage.ts`,
        find: "else if (isCutOff) wait?.end('cut off');",
        replace: '',
      },
    ],
  },
  {
    name: 'sentinel-client-stays',
    title: 'a member without a quorum keeps the clients that Sentinel could move',
    scenario: 'cut-off',
    killedBy: ['ClientMoves'],
    edits: [{ file: `${REDIS}/outage.ts`, find: 'isNew &&', replace: 'false &&' }],
  },
  {
    name: 'backlog-not-counted',
    title: "a request's wait behind its own connection's backlog does not count",
    scenario: 'backlog',
    killedBy: LATE_EFFECT,
    edits: [
      {
        file: `${REPLICA}/replica.ts`,
        find: 'return arrival ?? arrivals.now(nowMs);',
        replace: 'return arrivals.counted(arrival, nowMs);',
      },
    ],
  },
  {
    name: 'age-ignored',
    title: 'a Redis request of any age is applied while its client is connected',
    scenario: 'silent',
    killedBy: LATE_EFFECT,
    edits: [
      {
        file: `${REPLICA}/requests/caller-reports.ts`,
        find: 'ageMs >= silentAgeMs',
        replace: 'false',
      },
    ],
  },
  {
    name: 'half-closed-departs',
    title: 'a half-closed client counts as gone although it reads its replies',
    scenario: 'bulk-load',
    killedBy: ['NeverRefused'],
    edits: [
      {
        file: `${REPLICA}/requests/caller-reports.ts`,
        find: 'isGone && caller.isReading === true',
        replace: 'false',
      },
    ],
  },
  {
    name: 'hole-within-entry',
    title: "apply goes on with a closed connection's commands after an undone one",
    scenario: 'closed-pipeline',
    killedBy: ['NoHoles'],
    edits: [
      {
        file: 'packages/state-machine/src/transaction/late/overtaking.ts',
        find: 'return follows;',
        replace: 'return false;',
      },
    ],
  },
  {
    name: 'hole-between-entries',
    title: 'a member does not report that a closed connection has lost a command',
    scenario: 'closed-pipeline',
    killedBy: ['NoHoles'],
    edits: [
      {
        file: `${REPLICA}/requests/forwarder.ts`,
        find: 'if (leavesHole(outcome)) this.reports.lost(caller);',
        replace: '',
      },
    ],
  },
  {
    name: 'retry-outruns-news',
    title:
      "the leader puts a late command after other members' commands that are newer than its news",
    scenario: 'near-miss',
    killedBy: ['OneBeliever'],
    edits: [
      {
        file: `${REPLICA}/requests/run-queue.ts`,
        find: "if (!mayFollowRetry) return 'propose';",
        replace: "return 'propose';",
      },
    ],
  },
  {
    name: 'short-freeze-hides-close',
    title: 'after a short freeze, a member forwards requests before it has looked for closes',
    scenario: 'short-freeze',
    killedBy: ['OneBeliever'],
    edits: [
      { file: `${REPLICA}/arrivals/freeze-watch.ts`, find: 'this.#polls <= POLLS ||', replace: '' },
    ],
  },
  {
    name: 'short-pipeline-split',
    title: 'the scheduler admits the commands of a short pipeline one by one',
    scenario: 'repeated-pipeline',
    killedBy: ['ShortPipelineWhole'],
    edits: [
      {
        file: `${REPLICA}/scheduler/next-request.ts`,
        find: 'const FOLLOWERS_MAX = 15;',
        replace: 'const FOLLOWERS_MAX = 0;',
      },
    ],
  },
  {
    name: 'hole-before-report',
    title: "the leader proposes a closed connection's commands before it knows of a hole",
    scenario: 'closed-pipeline',
    killedBy: ['NoHoles'],
    edits: [
      {
        file: `${REPLICA}/requests/run-queue.ts`,
        find: 'pipeline !== NO_PIPELINE && pipeline <= this.#lastApplied(run)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'release-precedes-grant',
    title: 'a request that follows a grant closely is dated before it',
    scenario: 'bulk-load',
    killedBy: ['SentIsApplied', 'NeverRefused'],
    edits: [
      {
        file: `${REPLICA}/arrivals/arrivals.ts`,
        find: 'const index = this.#applied();',
        replace: 'const index = this.#index;',
      },
    ],
  },
  {
    name: 'own-close-breaks-pipeline',
    title: 'a connection that its member closes loses all commands after an undone one',
    scenario: 'unrivalled-sentinel',
    killedBy: ['NoRivalNoHarm'],
    edits: [
      {
        file: `${REDIS}/call.ts`,
        find: 'this.owner.hasClientClosed',
        replace: 'this.owner.isGone',
      },
    ],
  },
  {
    name: 'own-renewal-counts-as-newer',
    title: "a new leader takes a holder's earlier renewal for a newer hold",
    scenario: 'unrivalled-sentinel',
    killedBy: ['NoRivalNoHarm'],
    edits: [
      {
        file: `${REPLICA}/requests/unlisted-changes.ts`,
        find: 'change.renewal >= orderedBelow',
        replace: 'true',
      },
    ],
  },
  {
    name: 'request-ends-with-incarnation',
    title: 'a new incarnation fails the commands of callers that wait',
    scenario: 'unrivalled',
    killedBy: ['NoRivalNoHarm'],
    edits: [
      {
        file: `${REPLICA}/requests/forwarder.ts`,
        find: 'areVoid && isStillWanted(command)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'resubmitted-not-doubted',
    title: 'a release that a new incarnation sends again ends a newer hold',
    scenario: 'long-absence',
    killedBy: ['OneBeliever'],
    edits: [
      {
        file: `${REPLICA}/requests/caller-reports.ts`,
        find: 'this.#predatesIncarnation(arrival) ||',
        replace: '',
      },
    ],
  },
  {
    name: 'replaced-value-leaves-hole',
    title: 'a value that a newer one has replaced drops the commands after it',
    scenario: 'shared-status',
    killedBy: ['SentIsApplied'],
    edits: [
      {
        file: `${MACHINE}/apply/transaction-runner.ts`,
        find: 'overtaking.replaced',
        replace: 'undefined',
      },
    ],
  },
  {
    name: 'skipped-value-built-on',
    title: 'a command builds on the newer value that has replaced its own',
    scenario: 'shared-status',
    killedBy: ['NoHoles'],
    edits: [
      {
        file: `${MACHINE}/apply/transaction-runner.ts`,
        find: 'markSkipped(tx, tx.origin, replaced);',
        replace: '',
      },
    ],
  },
  {
    name: 'increment-counts-as-overwrite',
    title: 'a value that gives way to an increment leaves no hole',
    scenario: 'shared-status',
    killedBy: ['NoHoles'],
    edits: [
      {
        file: `${MACHINE}/transaction/late/overwrites.ts`,
        find: 'overwrites.every(isListed)',
        replace: 'true',
      },
    ],
  },
  {
    name: 'followed-taker-undone',
    title: 'a command that takes a lock is undone, and the ones after it are applied',
    scenario: 'killed-pipeline',
    killedBy: ['PipelinePrefix'],
    edits: [
      { file: `packages/model/src/late/rules.ts`, find: ' && !signs.wouldLeaveHole', replace: '' },
    ],
  },
  {
    name: 'followed-command-withdrawn',
    title: 'the strict rule withdraws a command, and the ones after it are applied',
    scenario: 'strict-pipeline',
    killedBy: ['PipelinePrefix'],
    edits: [
      { file: `${REPLICA}/requests/forwarder.ts`, find: ' || wouldLeaveHole(caller)', replace: '' },
    ],
  },
  {
    name: 'commands-time-out-alone',
    title: "a connection's first command times out, and the later ones are applied",
    scenario: 'open-pipeline',
    killedBy: ['PipelinePrefix'],
    edits: [
      {
        file: `${REPLICA}/requests/timeouts.ts`,
        find: 'waiter === undefined ||',
        replace: 'true ||',
      },
    ],
  },
  {
    name: 'pipeline-outlives-loss',
    title: 'the requests behind a lost command start',
    scenario: 'open-pipeline',
    killedBy: ['PipelinePrefix'],
    edits: [
      {
        file: `${REDIS}/pipeline.ts`,
        find: 'this.#connection.endAfterLoss(this.#loss!.error);',
        replace: 'this.#loss = undefined;',
      },
    ],
  },
];
