// etcd's members, and the entries of its log that change them.
import type { BoltReader } from '../backup/bolt-reader.ts';
import { bytesOf, type Fields, idOf, numberOf, readFields } from './fields.ts';

export interface EtcdMember {
  readonly id: bigint;
  /** '' until the member has started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface Membership {
  readonly members: readonly EtcdMember[];
  readonly removed: readonly bigint[];
}

export type MemberChange =
  | ({ readonly kind: 'add' } & EtcdMember)
  | { readonly kind: 'remove' | 'promote'; readonly id: bigint }
  | { readonly kind: 'update'; readonly id: bigint; readonly peerUrls: readonly string[] }
  | { readonly kind: 'announce'; readonly id: bigint; readonly name: string };

export interface MemberJson {
  readonly name?: string;
  readonly peerURLs?: readonly string[] | null;
  readonly isLearner?: boolean;
  readonly isPromote?: boolean;
}

export const EntryType = { Request: 0, MemberChange: 1 } as const;
/** The fields of etcd's InternalRaftRequest that can name a member. */
export const MemberField = { V2: 2, Announcement: 1301 } as const;
const ChangeType = { Remove: 1, Update: 2 } as const;
const ATTRIBUTES = /^\/0\/members\/([0-9a-f]+)\/attributes$/;

const textOf = (field: Fields[number]): string => Buffer.from(bytesOf(field)).toString();
const jsonOf = (field: Fields[number]): MemberJson => JSON.parse(textOf(field)) as MemberJson;

/** The id is passed separately, because JSON.parse would round it. */
export function memberOf(id: bigint, json: MemberJson): EtcdMember {
  const { name = '', peerURLs, isLearner = false } = json;
  return { id, name, peerUrls: peerURLs ?? [], isLearner };
}

export const storedMembership = (file: BoltReader): Membership => ({
  members: [...file.rows('members')].map(([id, json]) => memberOf(BigInt(`0x${id}`), jsonOf(json))),
  removed: [...file.rows('members_removed')].map(([id]) => BigInt(`0x${id}`)),
});

/**
 * The members after these changes, ordered by id. etcd logs a change before it checks it, so this
 * repeats its checks (ValidateConfigurationChange). The number of learners that it allows is a
 * setting, so a second learner is accepted only if `stored`, the database, has a trace of it.
 */
export function membersAfter(
  before: Membership,
  changes: readonly MemberChange[],
  stored: Membership,
): EtcdMember[] {
  const members = new Map(before.members.map((member) => [member.id, member]));
  const removed = new Set(before.removed);
  const traced = new Set([...stored.members.map(({ id }) => id), ...stored.removed]);
  for (const { kind, ...change } of changes) {
    const { id } = change;
    const member = members.get(id);
    const others = [...members.values()].filter((other) => other !== member);
    const urls = 'peerUrls' in change ? change.peerUrls : [];
    const isTaken = others.some(({ peerUrls }) => peerUrls.some((url) => urls.includes(url)));
    if (removed.has(id) || isTaken) continue;
    if ('isLearner' in change) {
      const isExtra = change.isLearner && others.some(({ isLearner }) => isLearner);
      if (member === undefined && (!isExtra || traced.has(id))) members.set(id, change);
    } else if (member === undefined) continue;
    else if (kind === 'remove') {
      members.delete(id);
      removed.add(id);
    } else
      members.set(id, { ...member, ...change, ...(kind === 'promote' && { isLearner: false }) });
  }
  return [...members.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** Undefined for any other entry of the log. */
export function memberChangeOf(type: number, data: Uint8Array): MemberChange | undefined {
  if (type === EntryType.MemberChange) return readConfChange(data);
  if (type !== EntryType.Request) return undefined;
  const fields = readFields(data);
  if (fields[MemberField.V2] !== undefined) return readV2Announcement(fields);
  const announcement = fields[MemberField.Announcement];
  return announcement === undefined ? undefined : readAnnouncement(bytesOf(announcement));
}

/** raftpb.ConfChange: 2 is the type, 3 the member's id, 4 the member as JSON. */
function readConfChange(data: Uint8Array): MemberChange {
  const [, , type, member, context] = readFields(data);
  const id = idOf(member);
  if (numberOf(type) === ChangeType.Remove) return { kind: 'remove', id };
  const json = jsonOf(context);
  if (json.isPromote) return { kind: 'promote', id };
  const named = memberOf(id, json);
  if (numberOf(type) === ChangeType.Update) return { kind: 'update', id, peerUrls: named.peerUrls };
  return { kind: 'add', ...named };
}

/** A member announces its name at each start: 1 is its id, 2 its attributes. */
function readAnnouncement(request: Uint8Array): MemberChange {
  const [, id, attributes] = readFields(request);
  return { kind: 'announce', id: idOf(id), name: textOf(readFields(bytesOf(attributes))[1]) };
}

/** Older versions announce with a v2 request: 2 is its method, 3 its path, 4 its value. */
function readV2Announcement([, , method, path, value]: Fields): MemberChange | undefined {
  if (textOf(method) !== 'PUT') return undefined;
  const id = ATTRIBUTES.exec(textOf(path))?.[1];
  if (id === undefined) return undefined;
  return { kind: 'announce', id: BigInt(`0x${id}`), name: jsonOf(value).name ?? '' };
}
