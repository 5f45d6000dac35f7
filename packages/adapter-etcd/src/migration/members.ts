// etcd's members: their rows in its database, and the entries of its log that change them.
import type { BoltRow } from '../backup/bolt-reader.ts';
import { bytesOf, type Fields, idOf, numberOf, readFields } from './fields.ts';

export interface EtcdMember {
  readonly id: bigint;
  /** '' until the member has started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

export type MemberChange =
  | { readonly kind: 'add' | 'remove' | 'promote'; readonly id: bigint }
  | { readonly kind: 'update'; readonly id: bigint; readonly peerUrls: readonly string[] }
  | { readonly kind: 'announce'; readonly id: bigint; readonly name: string };

interface MemberJson {
  readonly name?: string;
  readonly peerURLs?: readonly string[] | null;
  readonly isLearner?: boolean;
  readonly isPromote?: boolean;
}

const ChangeType = { Remove: 1, Update: 2 } as const;
const ATTRIBUTES = /^\/0\/members\/([0-9a-f]+)\/attributes$/;

const textOf = (field: Fields[number]): string => Buffer.from(bytesOf(field)).toString();
const jsonOf = (field: Fields[number]): MemberJson => JSON.parse(textOf(field)) as MemberJson;

/** The id is taken from the key, because JSON.parse would round it. */
export function memberOf([key, value]: BoltRow): EtcdMember {
  const { name = '', peerURLs, isLearner = false } = jsonOf(value);
  return { id: BigInt(`0x${key}`), name, peerUrls: peerURLs ?? [], isLearner };
}

/** raftpb.ConfChange: 2 is the type, 3 the member's id, 4 the member as JSON. */
export function readConfChange(data: Uint8Array): MemberChange {
  const [, , type, member, context] = readFields(data);
  const id = idOf(member);
  if (numberOf(type) === ChangeType.Remove) return { kind: 'remove', id };
  const { peerURLs, isPromote } = jsonOf(context);
  if (numberOf(type) === ChangeType.Update) return { kind: 'update', id, peerUrls: peerURLs ?? [] };
  return { kind: isPromote ? 'promote' : 'add', id };
}

/** A member announces its name at each start: 1 is its id, 2 its attributes. */
export function readAnnouncement(request: Uint8Array): MemberChange {
  const [, id, attributes] = readFields(request);
  return { kind: 'announce', id: idOf(id), name: textOf(readFields(bytesOf(attributes))[1]) };
}

/** Older versions announce with a request of the v2 API: 3 is its path, 4 its value. */
export function readV2Announcement([, , , path, value]: Fields): MemberChange | undefined {
  const id = ATTRIBUTES.exec(textOf(path))?.[1];
  if (id === undefined) return undefined;
  return { kind: 'announce', id: BigInt(`0x${id}`), name: jsonOf(value).name ?? '' };
}
