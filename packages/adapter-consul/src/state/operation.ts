import {
  BinaryFormatError,
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  EMPTY_BYTES,
} from '@lockstep/model';
import { readFlags } from './keyspaces.ts';

/** The log stores a verb's position. The verbs from `get` on write nothing. */
export const VERBS = [
  'set',
  'cas',
  'lock',
  'unlock',
  'delete',
  'delete-cas',
  'delete-tree',
  'get',
  'get-or-empty',
  'get-tree',
  'check-session',
  'check-index',
  'check-not-exists',
] as const;
export type Verb = (typeof VERBS)[number];

export const isWrite = (verb: Verb): boolean => VERBS.indexOf(verb) < VERBS.indexOf('get');

/** One step of a transaction. A write to `kv` is a transaction of one. */
export interface Operation {
  readonly verb: Verb;
  readonly key: ByteString;
  readonly value: Uint8Array;
  readonly flags: bigint;
  readonly index: number;
  readonly session: ByteString;
}

export function operation(verb: Verb, key: ByteString, rest?: Partial<Operation>): Operation {
  return { verb, key, value: EMPTY_BYTES, flags: 0n, index: 0, session: '', ...rest };
}

export function writeOperation(writer: BinaryWriter, one: Operation): void {
  writer.u8(VERBS.indexOf(one.verb)).byteString(one.key).bytes(one.value);
  writer.i64(one.flags).varint(one.index).byteString(one.session);
}

/** The value is a view into the log entry. */
export function readOperation(reader: BinaryReader): Operation {
  const verb = VERBS[reader.u8()];
  if (verb === undefined) throw new BinaryFormatError('unknown Consul verb');
  return {
    verb,
    key: reader.byteString(),
    value: reader.bytes(),
    flags: readFlags(reader),
    index: reader.varint(),
    session: reader.byteString(),
  };
}
