import type { Mutant } from '../mutant.ts';

const DUPLICATES = 'packages/state-machine/src/store/duplicate-table.ts';
const FORWARDER = 'packages/replica/src/requests/forwarder.ts';

/** Forwarding, deduplication and ordering of commands. */
export const COMMANDS: readonly Mutant[] = [
  {
    name: 'duplicate-applies',
    title: 'a command that was resent applies again',
    edits: [
      {
        file: DUPLICATES,
        find: 'const skip = Math.min(row.lastSequence + 1 - first, count);',
        replace: 'const skip = 0;',
      },
    ],
  },
  {
    name: 'gap-applies',
    scenario: 'elections',
    title: 'a run that leaves out numbers of its origin applies',
    edits: [
      {
        file: DUPLICATES,
        find: 'if (first > row.lastSequence + 1) {',
        replace: 'if (first < 0) {',
      },
      {
        file: DUPLICATES,
        find: 'Math.min(row.lastSequence + 1 - first, count);',
        replace: 'Math.max(0, Math.min(row.lastSequence + 1 - first, count));',
      },
      {
        file: 'packages/replica/src/requests/proposer.ts',
        find: 'if (first > known.expected) {',
        replace: 'if (first < 0) {',
      },
    ],
  },
  {
    name: 'dead-incarnation-applies',
    title: 'commands of an incarnation whose lease has expired still apply',
    edits: [
      {
        file: DUPLICATES,
        find: 'if (incarnation < row.incarnation || !row.alive) {',
        replace: 'if (incarnation < row.incarnation) {',
      },
    ],
  },
  {
    name: 'replied-before-commit',
    title: 'a command is answered when it is handed to the leader',
    edits: [
      {
        file: FORWARDER,
        find: 'this.#bytesSent += pending.command.length;',
        replace: `this.#bytesSent += pending.command.length;
          if (pending.deadlineMs !== Number.POSITIVE_INFINITY) {
            pending.waiter?.applied({ kind: 'done', result: undefined, revision: 0 });
            pending.waiter = undefined;
          }`,
      },
    ],
  },
  {
    name: 'unknown-told-as-failed',
    title: 'a command that a leader may hold is reported as certainly failed',
    edits: [
      {
        file: FORWARDER,
        find: "new LockstepError(isSent ? 'UNKNOWN_OUTCOME' : 'NO_LEADER')",
        replace: "new LockstepError(isSent ? 'NO_LEADER' : 'NO_LEADER')",
      },
    ],
  },
  {
    name: 'failed-command-sent',
    title: 'a command whose client was told that it failed is handed to a leader later',
    edits: [
      {
        file: FORWARDER,
        find: 'pending.empty(command); command.waiter = undefined;',
        replace: 'command.waiter = undefined;',
      },
    ],
  },
  {
    name: 'resent-from-wrong-number',
    title: 'after a change of leader commands are resent from where the last one stopped',
    edits: [
      {
        file: FORWARDER,
        find: 'this.#next = this.pending.first; this.#bytesSent = 0;',
        replace: 'this.#next = Math.max(this.#next, this.pending.first); this.#bytesSent = 0;',
      },
    ],
  },
  {
    name: 'applies-where-wanted',
    title: 'a command takes effect only on the member whose client waits',
    edits: [
      {
        file: 'packages/state-machine/src/apply/transaction-runner.ts',
        find: 'if (procedure.readOnly && !head.wanted) return UNWANTED;',
        replace: 'if (!head.wanted && run.first !== 1) return UNWANTED;',
      },
    ],
  },
  {
    name: 'former-connection-writes',
    title: 'a connection goes on writing for a session that has moved to another',
    edits: [
      {
        file: 'packages/state-machine/src/apply/transaction-runner.ts',
        find: "return lease.epoch === epoch ? undefined : 'session-moved';",
        replace: "return lease.epoch >= epoch ? undefined : 'session-moved';",
      },
    ],
  },
];
