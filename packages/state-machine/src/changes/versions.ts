// The changes of tracked keys, in the replicated state. See docs/internals/formats.md.
import {
  type ByteString,
  type ClusterTimeMs,
  type MemberId,
  type Revision,
  SINCE,
  UnknownFormatError,
  utf8Bytes,
  utf8Text,
  type WallTimeMs,
} from '@lockstep/model';
import type {
  AnyKeyspace,
  KeyspaceDefinition,
  KeyspaceIndex,
  LiveRecord,
  StateReader,
  TenantId,
} from '../contract.ts';
import { u16Key, u32Key } from '../records/checkpoint-rows.ts';
import { OrderedMap } from '../records/ordered-map.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { isInScope, type KeyScope, overlaps } from './scope.ts';
import { ShareTree } from './share-tree.ts';

/** In stored order. */
const KINDS = ['change', 'bulk', 'erased key', 'erased prefix'] as const;
/** The memory of a version's record and of its entries in the indexes, rounded up. */
const OVERHEAD_BYTES = 1000;
/** Keys that agree in this many bytes share their room, and their gaps. */
export const PATH_BYTES_MAX = 128;
const TENANT_BYTES = 4;

export interface Version {
  /** `bulk`: a flush, or a transaction that changed too much. Its key is a prefix. */
  readonly kind: (typeof KINDS)[number];
  readonly keyspace: number;
  readonly key: ByteString;
  readonly revision: Revision;
  /** Its position among the versions of that revision. */
  readonly index: number;
  readonly at: WallTimeMs;
  readonly time: ClusterTimeMs;
  /** The key's owner at that time, or 0. */
  readonly tenant: TenantId;
  /** The member that submitted the command. Empty for an expiry. */
  readonly member: string;
  /** From the command's annotation. Apply does not interpret it. */
  readonly author: ByteString;
  /** Empty unless it is a `change`. */
  readonly sides: ByteString;
}

export const versionId = (revision: Revision, index: number): ByteString =>
  u32Key(Math.floor(revision / 2 ** 32)) + u32Key(revision % 2 ** 32) + u16Key(index);

/** What a version counts against `changes-max-bytes`. A change needs a new feature level. */
export const versionBytes = ({ key, member, author, sides }: Version): number =>
  OVERHEAD_BYTES + 2 * key.length + member.length + author.length + sides.length;

export const isOfPrefix = ({ kind }: Pick<Version, 'kind'>): boolean =>
  kind === 'bulk' || kind === 'erased prefix';

/** Whether a version of that keyspace concerns any key in the scope. */
export const concerns = (keyspace: AnyKeyspace, scope: KeyScope, version: Version): boolean =>
  version.keyspace === keyspace.id &&
  (isOfPrefix(version) ? overlaps : isInScope)(keyspace, scope, version.key);

/** Room is shared between tenants first. Generated names often differ from others in length. */
function pathOf({ tenant, kind, keyspace, key }: Version): ByteString {
  const name = key.slice(0, PATH_BYTES_MAX);
  const shape = String.fromCharCode(KINDS.indexOf(kind), name.length);
  return [u32Key(tenant), u16Key(keyspace), shape, name].join('');
}

export class VersionIndex implements KeyspaceIndex<Version> {
  readonly #shares = new ShareTree();
  readonly #byPath = new OrderedMap<Version>();

  changed(
    id: ByteString,
    before: LiveRecord<Version> | undefined,
    after: LiveRecord<Version> | undefined,
  ): void {
    if (before !== undefined) {
      const path = pathOf(before.value);
      this.#shares.add(path, -versionBytes(before.value));
      this.#byPath.delete(path + id);
    }
    if (after === undefined) return;
    const path = pathOf(after.value);
    this.#shares.add(path, versionBytes(after.value));
    this.#byPath.set(path + id, after.value);
  }

  get bytes(): number {
    return this.#shares.bytes;
  }

  /** The oldest version of the key that takes the most room. There must be one. */
  mostDispensable(): Version {
    let oldest: Version | undefined;
    this.#byPath.scan(this.#shares.heaviest(TENANT_BYTES)!, undefined, (_, version) => {
      oldest = version;
      return false;
    });
    return oldest!;
  }
}

/** Oldest first, by `versionId`. */
export const VERSIONS: KeyspaceDefinition<Version> = {
  id: 0x0700,
  name: 'changes/versions',
  since: SINCE.storedChanges,
  unnumbered: true,
  isUncounted: true,
  history: false,
  ordered: true,
  codec: {
    encode(writer, one) {
      writer.u8(KINDS.indexOf(one.kind)).u16(one.keyspace).byteString(one.key);
      writer.varint(one.revision).varint(one.index).f64(one.at).f64(one.time).varint(one.tenant);
      writer.bytes(utf8Bytes(one.member)).byteString(one.author).byteString(one.sides);
    },
    decode(reader) {
      const number = reader.u8();
      const kind = KINDS[number];
      if (kind === undefined) throw new UnknownFormatError(`kind of change ${number} is unknown`);
      return {
        kind,
        keyspace: reader.u16(),
        key: reader.byteString(),
        revision: reader.varint(),
        index: reader.varint(),
        at: reader.f64(),
        time: reader.f64(),
        tenant: reader.varint(),
        member: utf8Text(reader.bytes()),
        author: reader.byteString(),
        sides: reader.byteString(),
      };
    },
    sizeBytes: versionBytes,
  },
  index: () => new VersionIndex(),
};

export const versionIndex = (state: StateReader): VersionIndex => state.index(VERSIONS);

/** Adds a version with the present time and revision. Returns its size. */
export function addVersion(
  tx: MachineTransaction,
  keyspace: AnyKeyspace,
  origin: MemberId,
  { kind, key, index, author, sides }: Pick<Version, 'kind' | 'key' | 'index' | 'author' | 'sides'>,
): number {
  const rule = typeof keyspace.tenants === 'object' ? keyspace.tenants : undefined;
  const version: Version = {
    kind,
    keyspace: keyspace.id,
    key,
    revision: tx.revision,
    index,
    at: tx.wall,
    time: tx.time,
    tenant: (rule && tx.tenants?.directory.ownerOf(rule.space, key, rule.database)) ?? 0,
    member: tx.store.members.get(origin)?.record.name ?? '',
    author,
    sides,
  };
  tx.put(VERSIONS, versionId(version.revision, index), version);
  return versionBytes(version);
}
