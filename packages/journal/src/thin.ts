// Chooses the records that stay when a stretch of the journal has to shrink. The room is shared
// equally between tenants, then between names of different lengths, and then down the tree of the
// names' prefixes. So a busy lock and a flood of generated names each compete as one branch.
import type { Sliced } from '@lockstep/model';
import { Cursor, isContent, isLoss, Kind } from './record.ts';
import type { Removed } from './segment.ts';

const LISTED_MAX = 256;
const DEPTH_MAX = 128;
const STEP_RECORDS = 256;

/** The lost holds of one lock, or all its other records. They stay or go together. */
interface Group {
  readonly hash: number;
  readonly tenant: number;
  readonly isClear: boolean;
  /** Its place in the tree: one character for each level. */
  readonly path: string;
  bytes: number;
  isKept: boolean;
}

function groupAt(cursor: Cursor, rank: number): Group {
  const { tenant, key, kind } = cursor.read();
  const path = String.fromCharCode(tenant, rank, key.length) + key;
  return {
    hash: cursor.hash,
    tenant,
    isClear: kind === Kind.Cleared,
    path,
    bytes: 0,
    isKept: false,
  };
}

/** Marks the groups that stay, and returns their size. Small branches leave room to others. */
function* share(groups: readonly Group[], depth: number, room: number): Sliced<number> {
  const branches = new Map<number, { groups: Group[]; bytes: number }>();
  let seen = 0;
  for (const group of groups) {
    if (++seen % STEP_RECORDS === 0) yield;
    if (group.bytes > room) continue;
    const code =
      depth < Math.min(group.path.length, DEPTH_MAX) ? group.path.charCodeAt(depth) : -seen;
    const branch = branches.get(code) ?? { groups: [], bytes: 0 };
    branches.set(code, branch);
    branch.groups.push(group);
    branch.bytes += group.bytes;
  }
  let [used, left] = [0, branches.size];
  for (const branch of [...branches.values()].sort((a, b) => a.bytes - b.bytes)) {
    const part = (room - used) / left--;
    if (branch.bytes <= part) {
      for (const group of branch.groups) group.isKept = true;
      used += branch.bytes;
    } else if (branch.groups.length > 1) used += yield* share(branch.groups, depth + 1, part);
  }
  yield;
  return used;
}

/** Returns at most `room` bytes of the records, in their order. */
export function* thin(
  records: Buffer,
  room: number,
  isWanted = isContent,
): Sliced<[Buffer, Removed | undefined]> {
  const cursor = new Cursor(records);
  const offsets = cursor.offsets(undefined, isWanted);
  const groups = new Map<number, Group>();
  const groupOf = new Array<Group | undefined>(offsets.length);
  const losses = new Map<number, Kind>();
  const renewed = new Set<number>();
  for (let i = offsets.length - 1; i >= 0; i--) {
    if (i % STEP_RECORDS === 0) yield;
    cursor.offset = offsets[i]!;
    const { kind, holdId } = cursor;
    if (kind === Kind.Extended) {
      // Only a hold's last renewal is ever shown.
      if (renewed.has(holdId)) continue;
      renewed.add(holdId);
    } else if (isLoss(kind)) losses.set(holdId, kind);
    const rank = kind <= Kind.Cleared ? kind : (losses.get(holdId) ?? 0);
    const id = (cursor.tenant * 16 + rank) * 2 ** 30 + cursor.hash;
    let group = groups.get(id);
    if (group === undefined) {
      group = groupAt(cursor, rank);
      groups.set(id, group);
    }
    group.bytes += cursor.size;
    groupOf[i] = group;
  }
  const all = [...groups.values()];
  const kept = Buffer.allocUnsafeSlow(yield* share(all, 0, room));
  for (let i = 0, end = 0; i < offsets.length; i++) {
    if (i % STEP_RECORDS === 0) yield;
    if (!groupOf[i]?.isKept) continue;
    cursor.offset = offsets[i]!;
    end += records.copy(kept, end, cursor.offset, cursor.offset + cursor.size);
  }
  const gone = all.filter(({ isKept }) => !isKept);
  if (gone.length === 0) return [kept, undefined];
  if (gone.some(({ isClear }) => isClear)) return [kept, {}];
  const hashes = listed([gone.map(({ hash }) => hash)]);
  return [kept, { hashes, tenants: listed([gone.map(({ tenant }) => tenant)]) }];
}

function listed(lists: readonly (readonly number[] | undefined)[]): number[] | undefined {
  const all = new Set<number>();
  for (const list of lists) {
    if (list === undefined) return undefined;
    for (const one of list) if (all.add(one).size > LISTED_MAX) return undefined;
  }
  return [...all];
}

export function allRemoved(parts: readonly (Removed | undefined)[]): Removed | undefined {
  const some = parts.filter((part) => part !== undefined);
  if (some.length === 0) return undefined;
  const hashes = listed(some.map((part) => part.hashes));
  return { hashes, tenants: listed(some.map((part) => part.tenants)) };
}
