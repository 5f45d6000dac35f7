// etcd's Raft snapshots: files named TERM-INDEX.snap beside its database. Each holds the store of
// the v2 API as JSON, and that store holds the members.
import { crc32c } from '@lockstep/model';
import { Snapshot, SnapshotFile } from '../gen/log.ts';
import { type MemberJson, type Membership, memberOf } from './members.ts';

export interface SnapshotFiles {
  /** Everything in the directory. */
  readonly names: readonly string[];
  read(name: string): Buffer;
}

/** The members after the entry `index`. */
export interface MembershipAt extends Membership {
  readonly index: number;
}

interface StoreNode {
  readonly Value?: string;
  readonly Children?: Readonly<Record<string, StoreNode>> | null;
}

const NAME = /^[0-9a-f]{16}-([0-9a-f]{16})\.snap$/;

const indexOf = (name: string): number => Number.parseInt(NAME.exec(name)?.[1] ?? '', 16);

/** From the newest snapshot up to the entry `applied`. Without one, the log has all changes. */
export function snapshotMembership(files: SnapshotFiles, applied: number): MembershipAt {
  const name = files.names
    .filter((one) => indexOf(one) <= applied)
    .sort()
    .at(-1);
  if (name === undefined) return { index: 0, members: [], removed: [] };
  const cluster = storeIn(files.read(name))?.Children?.['0']?.Children;
  if (!cluster?.members?.Children) throw new Error(`${name} is damaged`);
  const jsonIn = (node?: StoreNode): MemberJson => JSON.parse(node?.Value ?? '{}') as MemberJson;
  return {
    index: indexOf(name),
    members: Object.entries(cluster.members.Children).map(([id, { Children: parts }]) =>
      memberOf(BigInt(`0x${id}`), {
        ...jsonIn(parts?.raftAttributes),
        ...jsonIn(parts?.attributes),
      }),
    ),
    removed: Object.keys(cluster.removed_members?.Children ?? {}).map((id) => BigInt(`0x${id}`)),
  };
}

function storeIn(file: Buffer): StoreNode | undefined {
  try {
    const { crc, snapshot } = SnapshotFile.decode(file);
    if (crc32c(snapshot) !== crc) return undefined;
    return (JSON.parse(Snapshot.decode(snapshot).store) as { Root: StoreNode }).Root;
  } catch {
    return undefined;
  }
}
