import type { BinaryReader, BinaryWriter, ByteString } from '@lockstep/model';
import type { AnyKeyspace } from '../contract.ts';

/** One key, or all keys with a prefix. */
export interface KeyScope {
  readonly name: ByteString;
  readonly isPrefix: boolean;
}

/** A scope in a command. */
export interface StoredScope extends KeyScope {
  readonly keyspace: number;
}

/** Appended to a key, it gives a prefix that stands for that key alone. */
export const KEY_END = '\0';

/** In a tree, `/a/` includes the node `/a`, whose access rules protect the others. */
const rootOf = ({ tenants }: AnyKeyspace, prefix: ByteString): ByteString | undefined =>
  typeof tenants === 'object' && tenants.space.isTree && prefix.endsWith('/')
    ? prefix.slice(0, -1)
    : undefined;

export const isUnder = (keyspace: AnyKeyspace, prefix: ByteString, key: ByteString): boolean =>
  key.startsWith(prefix) || (key.length === prefix.length - 1 && key === rootOf(keyspace, prefix));

export const isInScope = (keyspace: AnyKeyspace, scope: KeyScope, key: ByteString): boolean =>
  scope.isPrefix ? isUnder(keyspace, scope.name, key) : key === scope.name;

/** Whether any key in the scope can begin with the prefix. */
export function overlaps(keyspace: AnyKeyspace, scope: KeyScope, prefix: ByteString): boolean {
  const { name, isPrefix } = scope;
  if (isPrefix && (prefix.startsWith(name) || name.startsWith(prefix))) return true;
  const key = isPrefix ? rootOf(keyspace, name) : name;
  return key !== undefined && (key + KEY_END).startsWith(prefix);
}

export function sharedLength(a: ByteString, b: ByteString): number {
  const most = Math.min(a.length, b.length);
  let length = 0;
  while (length < most && a.charCodeAt(length) === b.charCodeAt(length)) length++;
  return length;
}

export const writeScope = (writer: BinaryWriter, scope: StoredScope): BinaryWriter =>
  writer.u16(scope.keyspace).byteString(scope.name).u8(Number(scope.isPrefix));

export const readScope = (reader: BinaryReader): StoredScope => ({
  keyspace: reader.u16(),
  name: reader.byteString(),
  isPrefix: reader.u8() === 1,
});
