import type { Mutant } from '../mutant.ts';

const LOAD = 'packages/state-machine/src/checkpoint/checkpoint-loader.ts';
const WRITER = 'packages/replica/src/checkpoint/checkpoint-writer.ts';

/** Snapshots and checkpoints. */
export const SNAPSHOTS: readonly Mutant[] = [
  {
    name: 'snapshot-loses-sessions',
    title: 'records of a snapshot are not hung on their sessions and leases',
    edits: [{ file: LOAD, find: 'store.moveLease(slot, 0, record.lease);', replace: '' }],
  },
  {
    name: 'snapshot-loses-deadlines',
    title: 'leases of a snapshot have lost their deadlines',
    edits: [
      {
        file: LOAD,
        find: 'store.setLeaseDeadline(lease, reader.f64());',
        replace: 'reader.f64();',
      },
    ],
  },
  {
    name: 'snapshot-loses-duplicates',
    title: 'a snapshot has lost which commands were applied',
    edits: [
      {
        file: 'packages/state-machine/src/store/duplicate-table.ts',
        find: 'row.lastSequence = reader.varint();',
        replace: 'reader.varint();',
      },
    ],
  },
  {
    name: 'snapshot-loses-fences',
    title: 'a snapshot has lost the highest tokens seen by resources',
    edits: [{ file: LOAD, find: 'store.fences.add(row);', replace: '' }],
  },
  {
    name: 'snapshot-loses-waiters',
    title: 'a snapshot has lost who waits for a lock',
    edits: [{ file: LOAD, find: 'store.queues.add(waiter);', replace: '' }],
  },
  {
    name: 'revision-repeated-on-reload',
    title: 'a reload takes the revision back by one, so that a token is given twice',
    edits: [
      {
        file: LOAD,
        find: 'meta.revision = reader.f64();',
        replace: 'meta.revision = Math.max(1, reader.f64() - 1);',
      },
    ],
  },
  {
    name: 'position-not-with-data',
    title: 'the applied index is written in another batch than the data',
    edits: [
      {
        file: WRITER,
        find: 'encodePosition(position));',
        replace: 'encodePosition(lastPosition ?? position)); lastPosition = position;',
      },
      {
        file: WRITER,
        find: 'const POSITION_FORMAT = 1;',
        replace: 'let lastPosition: CheckpointPosition | undefined; const POSITION_FORMAT = 1;',
      },
    ],
  },
  {
    name: 'unsynced-image-counts',
    title: 'log entries go after a checkpoint batch that was not synced',
    edits: [
      {
        file: WRITER,
        find: 'this.#store.write(this.#writing, true,',
        replace: 'this.#store.write(this.#writing, false,',
      },
    ],
  },
  {
    name: 'sync-covers-earlier-batches',
    title: 'only some checkpoint batches are synced, as if a sync covered the earlier ones',
    edits: [
      {
        file: WRITER,
        find: 'this.#store.write(this.#writing, true,',
        replace: 'this.#store.write(this.#writing, report,',
      },
    ],
  },
  {
    name: 'snapshot-not-durable',
    scenario: 'snapshots',
    title: 'a snapshot is acknowledged before it is on disk',
    edits: [
      {
        file: 'packages/replica/src/snapshot/snapshot-receiver.ts',
        find: 'store.write(changes, true,',
        replace: 'store.write(changes, false,',
      },
    ],
  },
  {
    name: 'expiry-hidden-by-snapshot',
    scenario: 'lagging-member',
    title: 'a member does not learn from a snapshot that its incarnation has expired',
    edits: [
      {
        file: 'packages/replica/src/snapshot/snapshot-install.ts',
        find: 'host.incarnations.expired(forwarder.incarnation);',
        replace: '',
      },
    ],
  },
];
