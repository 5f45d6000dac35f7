import type { Mutant } from '../mutant.ts';

const LEADER = 'packages/replica/src/leader';
const MACHINE = 'packages/state-machine/src';

export const UPGRADES: readonly Mutant[] = [
  {
    name: 'hold-ends-with-connection',
    title: 'only a connected member holds the feature level',
    scenario: 'quiet-upgrade',
    killedBy: ['LevelHeld'],
    edits: [
      {
        file: `${LEADER}/feature-level.ts`,
        find: '[...records, ...running]',
        replace: '[...records.map(({ featureLevel }) => ({ featureLevel })), ...running]',
      },
    ],
  },
  {
    name: 'hold-not-stored',
    title: 'the checkpoint leaves out that a member holds the feature level',
    killedBy: ['ReloadEquality', 'LevelHeld'],
    edits: [
      {
        file: `${MACHINE}/store/member-table.ts`,
        find: 'encodePublished(writer, this.record);',
        replace: 'encodePublished(writer, { addresses: this.record.addresses });',
      },
    ],
  },
  {
    name: 'first-level-ignores-peers',
    title: "a new cluster's first leader sets the level although its peers hold a lower one",
    scenario: 'quiet-upgrade',
    killedBy: ['NothingNewerStored'],
    edits: [
      {
        file: `${LEADER}/feature-level.ts`,
        find: 'allowedLevel(met, 0)',
        replace: 'allowedLevel(met.slice(0, 1), 0)',
      },
    ],
  },
  {
    name: 'newer-command-enters-log',
    scenario: 'quiet-upgrade',
    title: "a command above the cluster's feature level is proposed",
    killedBy: ['NothingNewerStored'],
    edits: [
      {
        file: 'packages/replica/src/replica.ts',
        find: 'wanted <= FEATURE_LEVEL_FLOOR ? undefined : levelError(machine, wanted)',
        replace: 'undefined',
      },
    ],
  },
  {
    name: 'finalize-with-newer-command',
    title: 'finalize writes a command that the older release cannot read, even if apply refuses it',
    killedBy: ['NothingNewerStored'],
    edits: [
      {
        file: `${LEADER}/finalize.ts`,
        find: 'import { encodeRaiseFeatureLevel,',
        replace: 'import { encodeInitialFeatureLevel as encodeRaiseFeatureLevel,',
      },
    ],
  },
  {
    name: 'finalize-trusts-records',
    title: 'finalize counts a member that was rolled back by its stale record',
    scenario: 'finalize',
    killedBy: ['LevelHeld'],
    edits: [{ file: `${LEADER}/finalize.ts`, find: 'absent.size > 0', replace: 'false' }],
  },
  {
    name: 'finalize-trusts-connections',
    title: 'finalize counts a connection whose process has ended',
    scenario: 'finalize',
    killedBy: ['LevelHeld'],
    edits: [
      {
        file: `${LEADER}/roll-call.ts`,
        find: '(this.#answered.get(id) ?? 0) < round',
        replace: 'false',
      },
    ],
  },
  {
    name: 'roll-call-unanswered',
    title: 'members do not answer the roll call, so no upgrade can be finalized',
    killedBy: ['FinalizeEnds'],
    edits: [
      { file: `${LEADER}/roll-call.ts`, find: 'PRESENT + from', replace: 'PRESENT + member' },
    ],
  },
  {
    name: 'restore-without-floor',
    title: 'a restored cluster takes only a fixed step, so a second restore repeats its tokens',
    scenario: 'restores',
    killedBy: ['TokenOnce', 'RevisionOnce'],
    edits: [
      {
        file: `${LEADER}/leadership.ts`,
        find: '...restored.commands(machine, host.wallMs(host.nowMs)),',
        replace: '',
      },
    ],
  },
  {
    name: 'restore-serves-before-floor',
    title: 'a restored member serves before the revision floor is applied',
    scenario: 'restores',
    killedBy: ['RevisionOnce'],
    edits: [
      {
        file: 'packages/replica/src/replica.ts',
        find: 'restored.index + 1',
        replace: 'restored.index',
      },
    ],
  },
  {
    name: 'restore-forgets-bump',
    title: 'the floor drops the lead of a cluster that was restored with --bump-revision',
    scenario: 'restores',
    killedBy: ['TokenOnce', 'RevisionOnce'],
    edits: [{ file: `${MACHINE}/system/revision-floor.ts`, find: 'now + lead,', replace: 'now,' }],
  },
];
