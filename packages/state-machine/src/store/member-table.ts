import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  type MemberId,
  UnknownFormatError,
  utf8Bytes,
  utf8Text,
} from '@lockstep/model';
import type { Bootstrap, MemberRecord } from '../contract.ts';
import { SystemRow, Table, u64Key } from '../records/checkpoint-rows.ts';

/** Bits of the flags that follow the memory limit. */
const HAS_MEMORY_LIMIT = 1;
const OBSERVER = 2;
const ADDRESS_IS_HINT = 4;

export class MemberRow extends SystemRow {
  readonly id: MemberId;
  record: MemberRecord;

  constructor(record: MemberRecord) {
    super();
    this.id = record.id;
    this.record = record;
  }

  get table(): number {
    return Table.Members;
  }

  checkpointKey(): ByteString {
    return u64Key(this.id);
  }

  encode(writer: BinaryWriter): void {
    const { name, etcdId, peerAddress, learner, version, featureLevel } = this.record;
    writer.bytes(utf8Bytes(name)).i64(etcdId).bytes(utf8Bytes(peerAddress));
    writer
      .u8(learner ? 1 : 0)
      .bytes(utf8Bytes(version))
      .varint(featureLevel);
    writer.varint(this.record.incarnation).bytes(utf8Bytes(this.record.dataDirectory));
    encodePublished(writer, this.record);
    // Feature level 3.
    const { memoryLimitBytes, observer, peerAddressIsHint, zookeeperServer = '' } = this.record;
    const flags = (observer ? OBSERVER : 0) | (peerAddressIsHint ? ADDRESS_IS_HINT : 0);
    if (flags !== 0 || zookeeperServer !== '') {
      writer.varint(memoryLimitBytes ?? 0);
      writer.u8(flags | (memoryLimitBytes === undefined ? 0 : HAS_MEMORY_LIMIT));
      writer.bytes(utf8Bytes(zookeeperServer));
    } else if (memoryLimitBytes !== undefined) writer.varint(memoryLimitBytes);
  }
}

function decodeLevel3(reader: BinaryReader): Partial<MemberRecord> {
  if (reader.remaining === 0) return {};
  const memoryLimitBytes = reader.varint();
  if (reader.remaining === 0) return { memoryLimitBytes };
  const flags = reader.u8();
  if (flags > (HAS_MEMORY_LIMIT | OBSERVER | ADDRESS_IS_HINT)) {
    throw new UnknownFormatError(`member flags ${flags} are unknown`);
  }
  const zookeeperServer = utf8Text(reader.bytes());
  return {
    ...((flags & HAS_MEMORY_LIMIT) !== 0 && { memoryLimitBytes }),
    ...((flags & OBSERVER) !== 0 && { observer: true }),
    ...((flags & ADDRESS_IS_HINT) !== 0 && { peerAddressIsHint: true }),
    ...(zookeeperServer !== '' && { zookeeperServer }),
  };
}

export function decodeMember(id: MemberId, reader: BinaryReader): MemberRow {
  const text = (): string => utf8Text(reader.bytes());
  return new MemberRow({
    id,
    name: text(),
    etcdId: BigInt.asUintN(64, reader.i64()),
    peerAddress: text(),
    learner: reader.u8() === 1,
    version: text(),
    featureLevel: reader.varint(),
    incarnation: reader.varint(),
    dataDirectory: text(),
    ...decodePublished(reader),
    ...decodeLevel3(reader),
  });
}

type Published = Pick<MemberRecord, 'addresses' | 'heldLevel'>;

/**
 * The held level is stored as one of the addresses. Every release keeps an address that it does not
 * know, so a member of an older release stores the same row and has the same state hash.
 */
const HELD_LEVEL = 'max-feature-level';

/** Sorted by protocol name, so that equal addresses have equal bytes. */
export function encodePublished(writer: BinaryWriter, published: Published): void {
  const addresses = { ...published.addresses };
  if (published.heldLevel !== undefined) addresses[HELD_LEVEL] = String(published.heldLevel);
  const protocols = Object.keys(addresses).sort();
  writer.varint(protocols.length);
  for (const protocol of protocols)
    writer.bytes(utf8Bytes(protocol)).bytes(utf8Bytes(addresses[protocol]!));
}

export function decodePublished(reader: BinaryReader): Published {
  const addresses: Record<string, string> = {};
  for (let left = reader.varint(); left > 0; left--) {
    const protocol = utf8Text(reader.bytes());
    addresses[protocol] = utf8Text(reader.bytes());
  }
  const { [HELD_LEVEL]: held = '', ...others } = addresses;
  return /^[1-9]\d{0,8}$/.test(held)
    ? { addresses: others, heldLevel: Number(held) }
    : { addresses };
}

/** An initial member of a new or restored cluster. */
export function initialMember(member: Bootstrap['members'][number]): MemberRecord {
  const { id, name, etcdId, peerAddress, observer = false } = member;
  return { ...newMember(id, name, etcdId, peerAddress, observer), ...(observer && { observer }) };
}

export function updatedMember(
  record: MemberRecord,
  changes: Partial<Pick<MemberRecord, 'peerAddress' | 'learner' | 'zookeeperServer'>>,
): MemberRecord {
  const { observer, peerAddressIsHint, ...updated } = { ...record, ...changes };
  const isObserver = updated.learner && (observer || changes.zookeeperServer !== undefined);
  return {
    ...updated,
    ...(isObserver && { observer: true }),
    ...(peerAddressIsHint && changes.peerAddress === undefined && { peerAddressIsHint }),
  };
}

export function newMember(
  id: MemberId,
  name: string,
  etcdId: bigint,
  peerAddress: string,
  learner: boolean,
): MemberRecord {
  return {
    id,
    name,
    etcdId,
    peerAddress,
    addresses: {},
    learner,
    version: '',
    featureLevel: 0,
    incarnation: 0,
    dataDirectory: '',
  };
}
