// The stored form of tenants. See docs/internals/formats.md.
import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  type Index,
  UnknownFormatError,
  type WallTimeMs,
  whole,
} from '@lockstep/model';
import type { TenantId, ValueCodec } from '@lockstep/state-machine';

export interface Prefix {
  /** The name of a `NameSpace`. */
  readonly space: string;
  readonly prefix: ByteString;
  readonly isReadOnly: boolean;
}

export interface NewCredential {
  readonly kind: 'secret' | 'certificate';
  /** A secret's SHA-256, or a certificate's common name in UTF-8. */
  readonly value: ByteString;
  /** For a secret: the public key that verifies its console logins. */
  readonly loginKey?: ByteString;
}

export interface Credential extends NewCredential {
  /** Unique in the cluster, and never reused. Its principal is `FIRST_TENANT_PRINCIPAL` + this. */
  readonly number: number;
  readonly addedAt: WallTimeMs;
}

export interface Limits {
  /** 0: none of its own. */
  readonly quotaBytes: number;
  readonly leasesMax: number;
  /** These two apply at each member. */
  readonly connectionsMax: number;
  readonly watchesMax: number;
}

/** In stored order. */
export const LIMIT_NAMES = ['quotaBytes', 'leasesMax', 'connectionsMax', 'watchesMax'] as const;

/** Its key is the tenant's name. */
export interface TenantRecord extends Limits {
  readonly kind: 'tenant';
  readonly id: TenantId;
  readonly prefixVersion: number;
  readonly prefixes: readonly Prefix[];
  readonly credentials: readonly Credential[];
  /** The Redis database that it owns. It never changes. */
  readonly database?: number;
}

/** `unset`: no administrator has decided yet, so a member's flag may. */
export const AUTH_MODES = ['unset', 'disabled', 'enabled'] as const;
export type AuthMode = (typeof AUTH_MODES)[number];

/** Its key is empty. */
export interface Settings {
  readonly kind: 'settings';
  readonly auth: AuthMode;
  readonly lastTenant: TenantId;
  readonly lastCredential: number;
  readonly count: { readonly tenant: TenantId; readonly endsAt: Index };
  /** Databases with the data of a removed tenant. No prefix applies in them. */
  readonly abandoned?: readonly number[];
  /** The certificate names that were taken from tenants. */
  readonly retired?: readonly ByteString[];
}

export const SETTINGS_KEY = '';
export const INITIAL_SETTINGS: Settings = {
  kind: 'settings',
  auth: 'unset',
  lastTenant: 0,
  lastCredential: 0,
  count: { tenant: 0, endsAt: 0 },
};

export type StoredValue = TenantRecord | Settings;

export const needsLevel5 = (value: StoredValue): boolean =>
  value.kind === 'tenant'
    ? value.database !== undefined
    : Boolean(value.abandoned?.length || value.retired?.length);

/** The last two have the fields of level 5 after the tag, and continue like the first two. */
const VALUE_KINDS = ['settings', 'tenant', 'settings+removed', 'tenant+database'] as const;
const CREDENTIAL_KINDS = ['secret', 'certificate'] as const;

export function readChoice<T>(reader: BinaryReader, choices: readonly T[], what: string): T {
  const tag = reader.u8();
  if (tag >= choices.length) throw new UnknownFormatError(`${what} ${tag} is unknown`);
  return choices[tag]!;
}

export function readList<T>(reader: BinaryReader, read: (reader: BinaryReader) => T): T[] {
  const items: T[] = [];
  for (let left = reader.varint(); left > 0; left--) items.push(read(reader));
  return items;
}

export function writePrefixes(writer: BinaryWriter, prefixes: readonly Prefix[]): void {
  writer.varint(prefixes.length);
  for (const { space, prefix, isReadOnly } of prefixes) {
    writer.byteString(space).byteString(prefix).u8(Number(isReadOnly));
  }
}

export const readPrefixes = (reader: BinaryReader): Prefix[] =>
  readList(reader, () => ({
    space: reader.byteString(),
    prefix: reader.byteString(),
    isReadOnly: readChoice(reader, [false, true], 'kind of prefix'),
  }));

export function writeCredential(
  writer: BinaryWriter,
  { kind, value, loginKey = '' }: NewCredential,
): BinaryWriter {
  writer.u8(CREDENTIAL_KINDS.indexOf(kind)).byteString(value);
  return kind === 'secret' ? writer.byteString(loginKey) : writer;
}

export function readCredential(reader: BinaryReader): NewCredential {
  const kind = readChoice(reader, CREDENTIAL_KINDS, 'kind of credential');
  const value = reader.byteString();
  return kind === 'secret' ? { kind, value, loginKey: reader.byteString() } : { kind, value };
}

function writeHead(writer: BinaryWriter, value: StoredValue): void {
  if (!needsLevel5(value)) writer.u8(VALUE_KINDS.indexOf(value.kind));
  else if (value.kind === 'tenant') {
    writer.u8(VALUE_KINDS.indexOf('tenant+database')).varint(value.database!);
  } else {
    const { abandoned = [], retired = [] } = value;
    writer.u8(VALUE_KINDS.indexOf('settings+removed')).varint(abandoned.length);
    for (const database of abandoned) writer.varint(database);
    writer.varint(retired.length);
    for (const name of retired) writer.byteString(name);
  }
}

function encode(writer: BinaryWriter, value: StoredValue): void {
  writeHead(writer, value);
  if (value.kind === 'settings') {
    writer.u8(AUTH_MODES.indexOf(value.auth)).varint(value.lastTenant).varint(value.lastCredential);
    writer.varint(value.count.tenant).varint(value.count.endsAt);
    return;
  }
  writer.varint(value.id).varint(value.prefixVersion);
  for (const name of LIMIT_NAMES) writer.varint(value[name]);
  writePrefixes(writer, value.prefixes);
  writer.varint(value.credentials.length);
  for (const one of value.credentials) {
    writeCredential(writer, one).varint(one.number).varint(one.addedAt);
  }
}

function decode(reader: BinaryReader): StoredValue {
  const kind = readChoice(reader, VALUE_KINDS, 'kind of tenant record');
  if (kind === 'settings' || kind === 'settings+removed') {
    return {
      kind: 'settings',
      ...(kind !== 'settings' && {
        abandoned: readList(reader, () => reader.varint()),
        retired: readList(reader, () => reader.byteString()),
      }),
      auth: readChoice(reader, AUTH_MODES, 'mode of authentication'),
      lastTenant: reader.varint(),
      lastCredential: reader.varint(),
      count: { tenant: reader.varint(), endsAt: reader.varint() },
    };
  }
  return {
    kind: 'tenant',
    ...(kind !== 'tenant' && { database: reader.varint() }),
    id: reader.varint(),
    prefixVersion: reader.varint(),
    quotaBytes: reader.varint(),
    leasesMax: reader.varint(),
    connectionsMax: reader.varint(),
    watchesMax: reader.varint(),
    prefixes: readPrefixes(reader),
    credentials: readList(reader, () => ({
      ...readCredential(reader),
      number: reader.varint(),
      addedAt: reader.varint(),
    })),
  };
}

/** What a prefix or credential takes beside its text, with its entries in the index. */
const ITEM_BYTES = 128;

function sizeBytes(value: StoredValue): number {
  const texts =
    value.kind === 'settings'
      ? (value.retired ?? [])
      : [
          ...value.prefixes.map((p) => p.prefix),
          ...value.credentials.map((c) => c.value + (c.loginKey ?? '')),
        ];
  return texts.reduce((sum, text) => sum + ITEM_BYTES + text.length, ITEM_BYTES);
}

export const storedValueCodec: ValueCodec<StoredValue> = {
  encode,
  decode: whole(decode),
  sizeBytes,
};
