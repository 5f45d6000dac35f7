// The stored services and checks. See docs/decisions/0022-services-on-leases.md.
import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  type LeaseKind,
  type Revision,
  SINCE,
  UnknownFormatError,
  whole,
} from '@lockstep/model';
import type { KeyspaceDefinition, KeyspaceIndex, LiveRecord } from '@lockstep/state-machine';
import { isPinned, type Origin, plainId } from '../machines.ts';
import { CONSUL_NAMES } from '../tenant-names.ts';

/** A check has a lease from each report until its TTL lapses. The payload is the check's id. */
export const CHECK_LEASE: LeaseKind = 6;

/** With a service's id, this is the id of the check that marks its maintenance. */
export const MAINTENANCE = '_service_maintenance:';

/** A status is stored as its position here. */
export const STATUSES = ['passing', 'warning', 'critical'] as const;
export type Status = (typeof STATUSES)[number];

/** Texts are UTF-8, except that an id may be pinned. The origin is the first registration's. */
interface Registered extends Origin {
  readonly id: ByteString;
  readonly name: ByteString;
}

export interface Service extends Registered {
  readonly kind: 'service';
  readonly address: ByteString;
  /** A JSON array. */
  readonly tags: ByteString;
  /** A JSON object with the other fields, which apply never reads. */
  readonly details: ByteString;
}

export interface Check extends Registered {
  readonly kind: 'check';
  /** Empty for a check of no service. */
  readonly serviceId: ByteString;
  readonly notes: ByteString;
  readonly output: ByteString;
  readonly status: Status;
  /** 0: the check marks maintenance, and is critical until it is removed. */
  readonly ttlMs: number;
  /** Its service is removed once it has been critical for so long. 0: never. */
  readonly deregisterMs: number;
}

export type Item = Service | Check;

const SERVICE_TEXTS = ['id', 'name', 'node', 'host', 'address', 'tags', 'details'] as const;
const CHECK_TEXTS = ['id', 'name', 'node', 'host', 'serviceId', 'notes', 'output'] as const;
const SERVICE_TAG = STATUSES.length;

export function writeItem(writer: BinaryWriter, item: Item): void {
  if (item.kind === 'service') writer.u8(SERVICE_TAG);
  else writer.u8(STATUSES.indexOf(item.status)).varint(item.ttlMs).varint(item.deregisterMs);
  for (const text of textsOf(item)) writer.byteString(text);
}

export function readItem(reader: BinaryReader): Item {
  const texts = <K extends string>(names: readonly K[]): Record<K, ByteString> =>
    Object.fromEntries(names.map((name) => [name, reader.byteString()])) as Record<K, ByteString>;
  const tag = reader.u8();
  if (tag === SERVICE_TAG) return { kind: 'service', ...texts(SERVICE_TEXTS) };
  const status = statusAt(tag);
  const [ttlMs, deregisterMs] = [reader.varint(), reader.varint()];
  return { kind: 'check', status, ttlMs, deregisterMs, ...texts(CHECK_TEXTS) };
}

export function statusAt(tag: number): Status {
  if (tag >= STATUSES.length) throw new UnknownFormatError(`Consul check status ${tag} is unknown`);
  return STATUSES[tag]!;
}

const textsOf = (item: Item): ByteString[] =>
  item.kind === 'service'
    ? SERVICE_TEXTS.map((name) => item[name])
    : CHECK_TEXTS.map((name) => item[name]);

const sizeOf = (item: Item): number => textsOf(item).reduce((sum, { length }) => sum + length, 32);

/** The object, its strings and its place in `CatalogIndex`. A change needs a new feature level. */
const ITEM_MEMORY = 400;
/** A check is charged for its longest output, so that a full store refuses no report. */
const OUTPUT_MEMORY = 4200;

/** Keys have spaces between their parts, and no part has a byte that sorts before a space. */
const keyPart = (text: ByteString): ByteString => text.replace(/[^!-$&-\xff]/g, encodeURIComponent);

/** Names match in any case, as in Consul. A tenant must own this form of the name. */
export const storedName = (name: ByteString): ByteString =>
  keyPart(name.replace(/[A-Z]/g, (letter) => letter.toLowerCase()));

export const serviceKey = ({ name, id }: Service): ByteString =>
  `${storedName(name)} ${keyPart(id)}`;

export const checkKey = (service: ByteString | undefined, id: ByteString): ByteString =>
  service === undefined ? keyPart(id) : `${service} ${keyPart(id)}`;

/** The keys of services and of checks, by their ids. */
export class CatalogIndex implements KeyspaceIndex {
  readonly service = new Map<ByteString, ByteString>();
  readonly check = new Map<ByteString, ByteString>();
  /** The number of pinned instances, by kind and plain id. */
  readonly #pinned = new Map<ByteString, number>();

  isPinned({ kind, id }: Item): boolean {
    return this.#pinned.has(`${kind} ${id}`);
  }

  changed(key: ByteString, before: LiveRecord | undefined, after: LiveRecord | undefined): void {
    const { kind, id } = (after ?? before)!.value as Item;
    if (after === undefined) this[kind].delete(id);
    else this[kind].set(id, key);
    if (!isPinned(id)) return;
    const name = `${kind} ${plainId(id)}`;
    const count = (this.#pinned.get(name) ?? 0) + (after ? 1 : 0) - (before ? 1 : 0);
    if (count === 0) this.#pinned.delete(name);
    else this.#pinned.set(name, count);
  }
}

const TABLE = { since: SINCE.consulServices, history: false, ordered: true } as const;

/** Each service is followed by its checks, so one prefix has all that a health query shows. */
export const CATALOG_TABLE: KeyspaceDefinition<Item> = {
  ...TABLE,
  id: 0x0506,
  name: 'consul/services',
  tenants: { space: CONSUL_NAMES, nameOf: (key) => key.split(' ', 1)[0]! },
  index: () => new CatalogIndex(),
  codec: {
    encode: writeItem,
    decode: whole(readItem),
    sizeBytes: sizeOf,
    memoryBytes: (item) =>
      ITEM_MEMORY + sizeOf(item) + (item.kind === 'check' ? OUTPUT_MEMORY - item.output.length : 0),
  },
};

export const LAST_REMOVAL = 'removal';
export const LAST_SERVICE_CHANGE = 'service';

/** Two revisions that the indexes of blocking queries need, under the keys above. */
export const CATALOG_REVISIONS: KeyspaceDefinition<Revision> = {
  ...TABLE,
  id: 0x0507,
  name: 'consul/service-revisions',
  tenants: 'shared',
  unnumbered: true,
  codec: {
    encode: (writer, revision) => void writer.varint(revision),
    decode: whole((reader) => reader.varint()),
    sizeBytes: () => 8,
  },
};

/** By `SESSION N`, for the session's Nth check. It is attached to that check's lease. */
export const SESSION_CHECKS: KeyspaceDefinition<undefined> = {
  ...TABLE,
  id: 0x0508,
  name: 'consul/session-checks',
  tenants: 'shared',
  unnumbered: true,
  codec: { encode: () => {}, decode: whole(() => undefined), sizeBytes: () => 0 },
};
