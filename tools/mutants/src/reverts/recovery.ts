import type { Revert } from './revert.ts';

const REPLICA = 'packages/replica/src';

/** Fixes of elections, membership and the recovery from damage. */
export const RECOVERY: readonly Revert[] = [
  {
    name: 'copy-at-the-same-time',
    title: "processes that start at the same wall time take each other's position for their own",
    failure: /^OlderCopyStops:/,
    edits: [
      {
        file: `${REPLICA}/recovery/position-checks.ts`,
        find: 'bytes.readUIntBE(0, bytes.length)',
        replace: 'host.options.clock.wallMs()',
      },
    ],
  },
  {
    name: 'damaged-twice',
    title: 'the repair of a second damage gives a member its vote back',
    test: {
      file: 'packages/storage/test/wal-salvage.test.ts',
      name: 'while earlier damage is not repaired',
    },
    failure: /isComplete: true } to match object .* isComplete: false/,
    edits: [
      {
        file: 'packages/storage/src/wal/salvage-survey.ts',
        find: '&& !this.#wasDamaged',
        replace: '',
      },
    ],
  },
  {
    name: 'elected-for-its-log',
    title: 'a leader without a checkpoint asks no follower for a snapshot',
    failure: /^Progress:/,
    edits: [
      {
        file: `${REPLICA}/snapshot/snapshot-transfer.ts`,
        find: 'engine.leader !== settings.member && !isAwaited',
        replace: 'engine.leader === settings.member || !isAwaited',
      },
    ],
  },
  {
    name: 'former-leader-repairs-its-log',
    title: "a former leader's repair requests count as signs of a leader",
    test: {
      file: 'packages/replica/test/log-repair.test.ts',
      name: 'of a former leader does not keep',
    },
    failure: /still not .* the cluster has recovered/,
    edits: [
      {
        file: `${REPLICA}/leader/leader-health.ts`,
        find: 'contact.isLeading(engine.leader, nowMs)',
        replace: 'contact.heardWithin(engine.leader, this.#host.settings.electionMs, nowMs)',
      },
    ],
  },
  {
    name: 'installed-behind-damage',
    title: 'a checkpoint that replaces the log gets the configuration of that log',
    failure: /^ConfigIsFunction:/,
    edits: [
      {
        file: `${REPLICA}/loop/parts.ts`,
        find: 'this.engine, settings, start)',
        replace: 'this.engine, settings, recovered.position)',
      },
      {
        file: `${REPLICA}/loop/parts.ts`,
        find: 'start.configuration',
        replace: 'recovered.position.configuration',
      },
    ],
  },
  {
    name: 'no-image-behind-a-change',
    title: 'a member without a checkpoint asks for none while no member can be elected',
    failure: /^Progress:/,
    edits: [
      { file: `${REPLICA}/snapshot/snapshot-transfer.ts`, find: '&& !isAwaited', replace: '' },
    ],
  },
  {
    name: 'position-format-rotted',
    title: "a flipped bit in a checkpoint's position is taken for a newer format",
    test: {
      file: 'packages/replica/test/checkpoint-writer.test.ts',
      name: 'is damaged, and not newer',
    },
    failure: /to be instance of BinaryFormatError/,
    edits: [
      {
        file: `${REPLICA}/checkpoint/checkpoint-writer.ts`,
        find: 'verifyChecksum(bytes); throw',
        replace: 'throw',
      },
    ],
  },
  {
    name: 'pre-vote-ignored',
    title: 'a pre-candidate does not ask again when a member with an older log campaigns',
    test: {
      file: 'packages/raft/test/lost-leader.test.ts',
      name: 'refuses an older log asks again',
    },
    failure: /expected \[\] to match .* preVote/,
    edits: [
      {
        file: 'packages/raft/src/election.ts',
        find: "probe('pre-candidate asks again'); requestVotes(core);",
        replace: '',
      },
    ],
  },
  {
    name: 'promoted-without-a-state',
    title: 'a learner with the whole log and no state becomes a voter',
    test: {
      file: 'packages/replica/test/membership-change.test.ts',
      name: 'votes only when it has a state',
    },
    failure: /expected \[\] to deeply equal \[ 4 \]/,
    edits: [
      {
        file: `${REPLICA}/membership/catch-up.ts`,
        find: '> statelessMs) return false;',
        replace: '> statelessMs);',
      },
    ],
  },
  {
    name: 'repair-in-a-later-term',
    title: 'a member that repairs its log does not report its later term to the leader',
    test: { file: 'packages/replica/test/log-repair.test.ts', name: 'reports its later term' },
    failure: /still not .* it has the later term/,
    edits: [
      {
        file: `${REPLICA}/recovery/log-repair.ts`,
        find: "outbox.add(from, { kind: 'heartbeat-response', ...answer });",
        replace: '',
      },
    ],
  },
  {
    name: 'repair-of-what-is-there',
    title: 'a repair appends entries that are still in the log',
    failure: /^TruncateOnConflict:/,
    edits: [
      {
        file: 'packages/raft/src/raft.ts',
        find: 'log.appendMissing(entries);',
        replace: 'log.append(entries);',
      },
    ],
  },
  {
    name: 'replaced-end-rotted',
    title: "a log is kept although it has another entry at the checkpoint's index",
    test: {
      file: 'packages/replica/test/forgotten-term.test.ts',
      name: 'does not restore them after its checkpoint',
    },
    failure: /expected 1 to be 2/,
    edits: [
      {
        file: `${REPLICA}/recovery/recovery.ts`,
        find: 'this.#log.term(index) !== term',
        replace: 'index > this.#state.lastIndex',
      },
    ],
  },
  {
    name: 'replaced-entries-salvaged',
    title: 'a repair restores entries that contradict the checkpoint',
    test: {
      file: 'packages/replica/test/forgotten-term.test.ts',
      name: 'does not restore them after its checkpoint',
    },
    failure: /expected 1 to be 2/,
    edits: [
      {
        file: `${REPLICA}/recovery/log-repair.ts`,
        find: '!contradicts(salvage, recovered.log, checkpoint)',
        replace: 'true',
      },
    ],
  },
  {
    name: 'wiped-during-removal',
    title: 'an empty disk is accepted while the removal of its member is under way',
    failure: /^WipedRefused:/,
    edits: [
      {
        file: `${REPLICA}/membership/peer-identity.ts`,
        find: 'isPeer && known',
        replace: 'isPeer',
      },
    ],
  },
];
