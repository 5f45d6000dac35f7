import type { Mutant } from '../mutant.ts';

const WRITER = 'packages/storage/src/wal/segment-writer.ts';
const POSITIONS = 'packages/replica/src/recovery/position-checks.ts';
const SCAN = 'packages/storage/src/wal/segment-scan.ts';

/** The write-ahead log and the data directory. */
export const STORAGE: readonly Mutant[] = [
  {
    name: 'record-not-synced',
    title: 'a log record counts as durable without a sync',
    edits: [{ file: WRITER, find: '.writeDurably(open.file,', replace: '.write(open.file,' }],
  },
  {
    name: 'failed-sync-ignored',
    title: 'a failed sync is taken for a good one',
    edits: [
      {
        file: WRITER,
        find: `if (error === undefined) {
          open.offset = offset + length;
          open.crc = crc;
        }
        done(error, position);`,
        replace: `open.offset = offset + length;
        open.crc = crc;
        done(error && undefined, position);`,
      },
    ],
  },
  {
    name: 'torn-tail-kept',
    title: 'a record that fails its checksum at the end of the log is replayed',
    edits: [
      {
        file: SCAN,
        find:
          'if (!isIntact(record, this.#input.segment)) return ' +
          'this.#judgeRecord(start, record);',
        replace: '',
      },
    ],
  },
  {
    name: 'damage-called-torn',
    scenario: 'bit-rot',
    title: 'damage of what was durable is taken for a torn tail and cut off',
    edits: [
      {
        file: SCAN,
        find: "return this.#stop('damaged', 'record fails its checksum', later);",
        replace: "return this.#stop('torn', 'record fails its checksum', later);",
      },
    ],
  },
  {
    name: 'incarnation-reused',
    title: 'a restarted member calls itself by its former incarnation',
    edits: [
      {
        file: 'packages/storage/src/data-directory.ts',
        find: 'const to = contents.incarnation + 1;',
        replace: 'const to = Math.max(contents.incarnation, 1);',
      },
    ],
  },
  {
    name: 'older-log-unnoticed',
    scenario: 'undeferred',
    title: 'a member goes on although a peer saw it apply entries that its log lacks',
    edits: [
      { file: POSITIONS, find: 'if (index > lastIndex) return', replace: 'if (false) return' },
    ],
  },
  {
    name: 'older-incarnation-unnoticed',
    scenario: 'undeferred',
    title: 'a member goes on in an incarnation that another copy of its directory has used',
    edits: [
      { file: POSITIONS, find: 'this.checkIncarnation(recorded);', replace: '' },
      { file: POSITIONS, find: 'earlier.processId === this.#processId', replace: 'true' },
    ],
  },
  {
    name: 'position-ahead-of-disk',
    title: 'a member reports a term to its peers before that is on disk',
    edits: [
      {
        file: POSITIONS,
        find: 'log.initialState().hardState;',
        replace: 'this.#host.engine.status();',
      },
    ],
  },
  {
    name: 'log-dropped-early',
    title: 'log entries go when they are applied, though the checkpoint does not hold them yet',
    edits: [
      {
        file: 'packages/replica/src/log/log-compaction.ts',
        find: 'Math.min(position.index, log.lastIndex()',
        replace: 'Math.min(this.#engine.status().applied, log.lastIndex()',
      },
    ],
  },
  {
    name: 'stored-row-taken-for-new',
    title: 'a stored row that is changed and deleted between two checkpoints stays on the disk',
    edits: [
      {
        file: 'packages/state-machine/src/store/unwritten-rows.ts',
        find: "isStored = row.a !== undefined && row.a !== 'waits-new';",
        replace: 'isStored = false;',
      },
    ],
  },
  {
    name: 'group-keeps-first-state',
    scenario: 'diverging-logs',
    title: 'of several hard states in one write the first one is kept',
    edits: [
      {
        file: 'packages/storage/src/log-change.ts',
        find: 'hardState = task.hardState ?? hardState;',
        replace: 'hardState = hardState ?? task.hardState;',
      },
    ],
  },
  {
    name: 'tear-called-damage',
    title: 'a record that a power loss tore is taken for damage',
    edits: [
      {
        file: 'packages/storage/src/wal/segment-scan.ts',
        find: "if (isTorn) return this.#stop('torn', 'a sector of the last record is missing');",
        replace:
          "if (isTorn) return this.#stop('damaged', 'a sector of the last record is missing');",
      },
    ],
  },
  {
    name: 'header-not-synced',
    title: 'a new segment is used before its header is on disk',
    edits: [
      {
        file: 'packages/storage/src/wal/segment-writer.ts',
        find: 'runSteps([write, (next) => fileSystem.sync(file, next)], (error) => {',
        replace: 'runSteps([write], (error) => {',
      },
    ],
  },
];
