// The two records of each joint hold name each other, so that either one can end the hold.
import { type ByteString, SINCE } from '@lockstep/model';
import type {
  AnyKeyspace,
  Blocker,
  Extension,
  KeyspaceDefinition,
  LiveRecord,
  PlaceKind,
  StateReader,
} from '../contract.ts';

export interface Tied {
  readonly keyspace: number;
  readonly key: ByteString;
}

export const tieKey = (keyspace: number, key: ByteString): ByteString => `${keyspace}:${key}`;

/** By `tieKey`: the other record. */
export const TIES: KeyspaceDefinition<Tied> = {
  id: 0x0900,
  name: 'joint/ties',
  since: SINCE.jointHolds,
  // A tenant's quota counts the two records, and so bounds its ties.
  tenants: 'shared',
  unnumbered: true,
  history: false,
  ordered: true,
  codec: {
    encode: (writer, { keyspace, key }) => void writer.u16(keyspace).byteString(key),
    decode: (reader) => ({ keyspace: reader.u16(), key: reader.byteString() }),
    sizeBytes: ({ key }) => 2 + key.length,
  },
};

export const JOINT_EXTENSION: Extension = { name: 'joint', keyspaces: [TIES], procedures: [] };

export const placeKindOf = (reader: StateReader, keyspace: number): PlaceKind =>
  reader.placeKinds.find((kind) => kind.keyspace.id === keyspace)!;

const tiedTo = (reader: StateReader, { id }: AnyKeyspace, key: ByteString): Tied | undefined =>
  reader.size(TIES) === 0 ? undefined : reader.get(TIES, tieKey(id, key))?.value;

/** Whether a record is one of the two of a joint hold. */
export const isTied = (reader: StateReader, keyspace: AnyKeyspace, key: ByteString): boolean =>
  tiedTo(reader, keyspace, key) !== undefined;

export interface JointHold {
  /** Its record in the queue. */
  readonly queued: LiveRecord;
  /** Reads the queue. Undefined once the hold has reached its head, where it then stays. */
  blocker(): Blocker | undefined;
}

/** Undefined unless the lock at a key place is part of a joint hold. */
export function jointHoldAt(
  reader: StateReader,
  keyspace: AnyKeyspace,
  name: ByteString,
): JointHold | undefined {
  const tied = tiedTo(reader, keyspace, name);
  const kind = tied && placeKindOf(reader, tied.keyspace);
  if (kind?.form !== 'queue') return undefined;
  const queued = reader.get(kind.keyspace, tied!.key)!;
  return { queued, blocker: () => kind.joint!.blockerOf(reader, name, queued) };
}
