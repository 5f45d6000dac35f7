// One record: a fixed head, which searches read without decoding, and then its texts.
import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { writeByteString } from '@lockstep/model';

export const Kind = {
  /** The first record of a file. */
  Start: 0,
  /** Ends one write, with a checksum. */
  Commit: 1,
  /** An event of the cluster. */
  Event: 2,
  /** All locks of a keyspace ended. */
  Cleared: 3,
  Queued: 4,
  Extended: 5,
  Shortened: 6,
  Granted: 7,
  Released: 8,
  SessionClosed: 9,
  Expired: 10,
  Forced: 11,
  /** The key stopped being this lock, although its holder kept it. */
  Dissolved: 12,
  /** A key under a tracked prefix changed. */
  Changed: 13,
  /** What did not fit into the `Changed` record that follows. */
  ChangePart: 14,
} as const;
export type Kind = (typeof Kind)[keyof typeof Kind];

/** False for the records that frame a file, for changes, and for the kinds of later releases. */
export const isContent = (kind: Kind): boolean => kind > Kind.Commit && kind <= Kind.Dissolved;
export const isChange = (kind: Kind): boolean => kind === Kind.Changed || kind === Kind.ChangePart;
export const isEnd = (kind: Kind): boolean => kind >= Kind.Released && kind <= Kind.Dissolved;
export const isLoss = (kind: Kind): boolean => kind > Kind.Released && kind <= Kind.Forced;

export interface JournalRecord {
  readonly kind: Kind;
  /** A bridge has its own record of the same change. */
  readonly isBridged: boolean;
  /** The id of the tenant that owned the lock's name, or 0. */
  readonly tenant: number;
  /** The transaction's revision, or the previous revision plus 0.5 if it created none. */
  readonly position: number;
  readonly at: number;
  /** 0 if there is none. */
  readonly token: number;
  /** The time waited before a grant, or held before an end. -1 if it is not known. */
  readonly ms: number;
  readonly protocol: string;
  readonly key: string;
  readonly owner: string;
  /**
   * Set if the owner is the key's value. Unless its use has shown a lock, a digest is stored. The
   * records of such a hold can differ in their owner, so only key and token identify it.
   */
  readonly valueUse?: 'lock' | 'unknown' | undefined;
  readonly tenantName: string;
  /** At most four texts, which depend on the kind. */
  readonly details: readonly string[];
}

export const BLANK: JournalRecord = {
  kind: Kind.Event,
  isBridged: false,
  tenant: 0,
  position: 0,
  at: 0,
  token: 0,
  ms: -1,
  protocol: '',
  key: '',
  owner: '',
  tenantName: '',
  details: [],
};

export const HEAD_BYTES = 40;
export const HASH_OFFSET = 36;
export const RECORD_BYTES_MAX = 65_535;
/** Eight texts of this length fit into a record, even if every character is escaped. */
export const TEXT_LENGTH_MAX = 2000;
export const NAME_LENGTH_MAX = 1100;
const VALUE_LENGTH_MAX = 100;
const IS_VALUE = 2;
const IS_DIGEST = 4;
const NO_MS = 0xffff_ffff;
const SEPARATOR = 0xfe;
const ESCAPE = 0xff;
const ESCAPED = /[\xfe-\uffff]/;
/** A longer text is checked and copied faster by native code. */
const LOOP_LENGTH_MAX = 24;

/** A key as it is stored. A long one ends with a checksum in place of its rest. */
export function storedName(name: string): string {
  if (name.length <= NAME_LENGTH_MAX) return name;
  return `${name.slice(0, NAME_LENGTH_MAX - 11)}...${crc32(name).toString(16).padStart(8, '0')}`;
}

/** An owner or identifier as it is stored. A long one is more likely data than a name. */
export function storedValue(value: string): string {
  if (value.length <= VALUE_LENGTH_MAX) return value;
  const digest = createHash('sha256').update(value, 'latin1').digest('hex');
  return `${value.slice(0, 16)}...${digest.slice(0, 16)}`;
}

/** FNV-1a, cut to 30 bits so that V8 does not box it. */
export function hashOf(key: string): number {
  let hash = 0x811c9dc5 | 0;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  return hash >>> 2;
}

const unescaped = (text: string): string =>
  text.replace(/\xff.../gs, (one) =>
    String.fromCharCode((one.charCodeAt(1) << 12) | (one.charCodeAt(2) << 6) | one.charCodeAt(3)),
  );

/** Reads and writes the record at `offset`. */
export class Cursor {
  offset = 0;
  /** Where `write` has put the owner. */
  ownerOffset = 0;
  readonly bytes: Buffer;
  readonly #view: DataView;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  get size(): number {
    return this.#view.getUint16(this.offset, true);
  }

  get kind(): Kind {
    return this.bytes[this.offset + 2] as Kind;
  }

  get isBridged(): boolean {
    return (this.bytes[this.offset + 3]! & 1) === 1;
  }

  get valueUse(): JournalRecord['valueUse'] {
    const flags = this.bytes[this.offset + 3]!;
    return flags & IS_DIGEST ? 'unknown' : flags & IS_VALUE ? 'lock' : undefined;
  }

  get tenant(): number {
    return this.#view.getUint32(this.offset + 4, true);
  }

  get position(): number {
    return this.#view.getFloat64(this.offset + 8, true);
  }

  get at(): number {
    return this.#view.getFloat64(this.offset + 16, true);
  }

  get token(): number {
    return this.#view.getFloat64(this.offset + 24, true);
  }

  get ms(): number {
    const stored = this.#view.getUint32(this.offset + 32, true);
    return stored === NO_MS ? -1 : stored;
  }

  get hash(): number {
    return this.#view.getUint32(this.offset + HASH_OFFSET, true);
  }

  /** `hashOf` the owner. */
  get ownerHash(): number {
    const { bytes } = this;
    const end = this.offset + this.size;
    let hash = 0x811c9dc5 | 0;
    for (let at = this.offset + HEAD_BYTES, text = 0; at < end && text <= 2; at++) {
      const byte = bytes[at]!;
      if (byte === SEPARATOR) text++;
      else if (text === 2 && byte === ESCAPE) return hashOf(this.read().owner);
      else if (text === 2) hash = Math.imul(hash ^ byte, 0x01000193);
    }
    return hash >>> 2;
  }

  /** Equal for the records of one lock and token, and almost never for others. */
  get holdId(): number {
    return holdIdOf(this.hash, this.token);
  }

  /** A cheap test before `read`. `text` must have no character that is escaped. */
  includes(text: string): boolean {
    return text === '' || this.#texts.includes(text);
  }

  get #texts(): string {
    return this.bytes.toString('latin1', this.offset + HEAD_BYTES, this.offset + this.size);
  }

  read(): JournalRecord {
    const { kind, isBridged, tenant, position, at, token, ms } = this;
    const joined = this.#texts;
    const parts = joined.split('\xfe');
    const texts = joined.includes('\xff') ? parts.map(unescaped) : parts;
    const [protocol = '', key = '', owner = '', tenantName = '', ...details] = texts;
    return {
      kind,
      isBridged,
      tenant,
      position,
      at,
      token,
      ms,
      protocol,
      key,
      owner,
      valueUse: this.valueUse,
      tenantName,
      details,
    };
  }

  /** Needs room for `RECORD_BYTES_MAX`. Moves on to the end of the record. */
  write(record: JournalRecord, owner = record.owner): void {
    const { bytes, offset } = this;
    const view = this.#view;
    const { ms, details, valueUse } = record;
    this.offset += HEAD_BYTES;
    this.#writeText(record.protocol);
    const hash = this.#writeEscaped(storedName(record.key));
    this.ownerOffset = this.offset;
    this.#writeText(storedValue(owner));
    this.#writeText(record.tenantName);
    for (let i = 0; i < details.length; i++) this.#writeText(details[i]!);
    let end = this.offset;
    while (end > offset + HEAD_BYTES && bytes[end - 1] === SEPARATOR) end--;
    view.setUint16(offset, end - offset, true);
    bytes[offset + 2] = record.kind;
    const use = valueUse === undefined ? 0 : valueUse === 'lock' ? IS_VALUE : IS_VALUE | IS_DIGEST;
    bytes[offset + 3] = use | (record.isBridged ? 1 : 0);
    view.setUint32(offset + 4, record.tenant, true);
    view.setFloat64(offset + 8, record.position, true);
    view.setFloat64(offset + 16, record.at, true);
    view.setFloat64(offset + 24, record.token, true);
    view.setUint32(offset + 32, ms < 0 ? NO_MS : Math.min(NO_MS, Math.round(ms)), true);
    view.setUint32(offset + HASH_OFFSET, hash, true);
    this.offset = end;
  }

  #writeText(text: string): void {
    if (text.length <= LOOP_LENGTH_MAX || ESCAPED.test(text)) this.#writeEscaped(text);
    else {
      this.offset = writeByteString(this.bytes, this.offset, text.slice(0, TEXT_LENGTH_MAX));
      this.bytes[this.offset++] = SEPARATOR;
    }
  }

  /** Returns `hashOf` what it wrote: reading a character costs more than hashing it. */
  #writeEscaped(text: string): number {
    const { bytes } = this;
    const length = Math.min(text.length, TEXT_LENGTH_MAX);
    let at = this.offset;
    let hash = 0x811c9dc5 | 0;
    for (let i = 0; i < length; i++) {
      const code = text.charCodeAt(i);
      hash = Math.imul(hash ^ code, 0x01000193);
      if (code < SEPARATOR) bytes[at++] = code;
      else {
        bytes[at++] = ESCAPE;
        bytes[at++] = code >> 12;
        bytes[at++] = (code >> 6) & 63;
        bytes[at++] = code & 63;
      }
    }
    bytes[at] = SEPARATOR;
    this.offset = at + 1;
    return hash >>> 2;
  }

  /** Where the records begin, without those that frame the file. The bytes must be verified. */
  offsets(hashes?: ReadonlySet<number>, isWanted = isContent): number[] {
    const offsets: number[] = [];
    const { length } = this.bytes;
    for (this.offset = 0; this.offset < length; this.offset += this.size) {
      const { kind } = this;
      if (!isWanted(kind)) continue;
      if (kind === Kind.Cleared || (hashes?.has(this.hash) ?? true)) offsets.push(this.offset);
    }
    return offsets;
  }
}

export const holdIdOf = (hash: number, token: number): number =>
  (hash & 0x7f_ffff) * 2 ** 30 + ((token ^ hash) & 0x3fff_ffff);
