// etcd's members, and the entries of its log that change them.
import type { BoltReader } from '../backup/bolt-reader.ts';
import { ConfChange, InternalRaftRequest, V2Request } from '../gen/log.ts';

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
const ChangeType = { Remove: 1, Update: 2 } as const;
const ATTRIBUTES = /^\/0\/members\/([0-9a-f]+)\/attributes$/;

const jsonOf = (text: string): MemberJson => JSON.parse(text) as MemberJson;

/** The id is passed separately, because JSON.parse would round it. */
export function memberOf(id: bigint, json: MemberJson): EtcdMember {
  const { name = '', peerURLs, isLearner = false } = json;
  return { id, name, peerUrls: peerURLs ?? [], isLearner };
}

export const storedMembership = (file: BoltReader): Membership => ({
  members: [...file.rows('members')].map(([id, json]) =>
    memberOf(BigInt(`0x${id}`), jsonOf(`${json}`)),
  ),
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
  const { v2, announcement } = InternalRaftRequest.decode(data);
  if (v2 !== undefined) return readV2Announcement(data);
  if (announcement === undefined) return undefined;
  return { kind: 'announce', id: announcement.memberId, name: announcement.attributes?.name ?? '' };
}

function readConfChange(data: Uint8Array): MemberChange {
  const { type, memberId: id, context } = ConfChange.decode(data);
  if (type === ChangeType.Remove) return { kind: 'remove', id };
  const json = jsonOf(context);
  if (json.isPromote) return { kind: 'promote', id };
  const named = memberOf(id, json);
  if (type === ChangeType.Update) return { kind: 'update', id, peerUrls: named.peerUrls };
  return { kind: 'add', ...named };
}

/** Older versions of etcd announce a member's name with a v2 request. */
function readV2Announcement(data: Uint8Array): MemberChange | undefined {
  const { method, path, value } = V2Request.decode(data);
  const id = method === 'PUT' ? ATTRIBUTES.exec(path)?.[1] : undefined;
  if (id === undefined) return undefined;
  return { kind: 'announce', id: BigInt(`0x${id}`), name: jsonOf(value).name ?? '' };
}
