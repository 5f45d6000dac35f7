import type { Mutant } from '../mutant.ts';

type Change = readonly [file: string, find: string, replace: string];

const mutant = (name: string, title: string, ...changes: Change[]): Mutant => ({
  name: `backup-${name}`,
  title,
  edits: changes.map(([file, find, replace]) => ({
    file: `packages/backup/src/archiver/${file}.ts`,
    find,
    replace,
  })),
});

const LASTING: readonly Mutant[] = [
  mutant('unreadable-unseen', 'a piece that cannot be read is never damage', [
    'reading',
    'throw new BinaryFormatError(error.message);',
    'throw error;',
  ]),
  mutant('repair-unread', 'a repair counts as safe before it is read back', [
    'progress',
    'proven < repair',
    'false',
  ]),
  mutant('repair-loop', 'repairs follow each other without a pause', [
    'archiver',
    'this.#repairAgeMs < this.#writer.repaired.pauseMs',
    'false',
  ]),
].map((one) => ({ ...one, scenario: 'lasting-damage' }));

export const ARCHIVE: readonly Mutant[] = [
  ...LASTING,
  mutant('lost-log-unseen', 'the listing does not follow the log from the snapshot', [
    'checks',
    'end === undefined || reached >= end.last',
    'true',
  ]),
  mutant('lost-snapshot-unseen', 'the listing does not look for the snapshots', [
    'checks',
    'snapshots.some((piece) => piece.name === name)',
    'true',
  ]),
  mutant('size-unchecked', 'the listing does not compare sizes', [
    'checks',
    'size === stored',
    'true',
  ]),
  mutant('no-read-back', 'the read-back leaves out the pieces that a member has stored', [
    'checks',
    'left: chain',
    'left: []',
  ]),
  {
    ...mutant('older-gap-unseen', 'gaps before the newest snapshot are ignored', [
      'checks',
      'gap.before.index > snapshot!.last',
      'true',
    ]),
    scenario: 'older-damage',
  },
  {
    ...mutant('older-unread', 'pieces before the newest snapshot are never read', [
      'checks',
      'sinceDueMs < now - from',
      'false',
    ]),
    scenario: 'older-damage',
  },
  mutant('check-never-overdue', 'points count as safe while the target cannot be listed', [
    'checks',
    '(listedMs ?? ownMs) > LIST_WITHIN_MS',
    'false',
  ]),
  mutant('damage-hidden', 'points count as safe while the repair fails', [
    'progress',
    'end === undefined || isBroken(progress)',
    'end === undefined',
  ]),
  mutant('no-repair', 'damage causes no new snapshot', [
    'archiver',
    '|| isBroken(state.progress!)',
    '',
  ]),
  mutant('gap-unrecorded', 'a real gap gets no note', [
    'archive-writer',
    "await putNote(run, timeline, { kind: 'gap', first: after + 1, number: last });",
    '',
  ]),
  mutant('restart-resets-lag', 'unstored changes are as old as the process', [
    'log-tail',
    'if (stored === undefined) return appliedMs;',
    'return appliedMs;',
  ]),
  mutant('copy-unseen', "another cluster's pieces in the folder are accepted", [
    'checks',
    '#shared(file: string): void {',
    '#shared(file: string): void { return;',
  ]),
  {
    ...mutant('no-takeover', 'an uploader that hangs stays the uploader', [
      'archive-state',
      '|| log.isStalled || listing.isStalled',
      '',
    ]),
    scenario: 'hung-uploader',
  },
  mutant('no-time-limit', 'a job waits for ever', [
    'job',
    'run.idleMs += ms;',
    'run.idleMs = Math.min(STALLED_MS, run.idleMs + ms);',
  ]),
];
