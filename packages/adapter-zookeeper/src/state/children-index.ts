import type { ByteString } from '@lockstep/model';
import { type KeyspaceIndex, KeyTable, type LiveRecord } from '@lockstep/state-machine';
import { OPEN_ACL } from './acl.ts';
import { SortedNames } from './sorted-names.ts';
import type { TreeValue } from './tree.ts';

const NONE: readonly ByteString[] = [];
const NODE_LETTER = 110;
const ROOT_KEY = 'n/';
/** Its ACL is not open from the start. */
const CONFIG_KEY = 'n/zookeeper/config';
const CONTAINER = 2;
const TTL = 3;
const SEQUENCE_NUMBERS = 2 ** 31;

/** The children of one node. A lock without contenders has one, which needs no list. */
interface Family {
  /** The parent's path. */
  readonly key: ByteString;
  children: ByteString | SortedNames;
}

const sizeOf = ({ children }: Family): number => (typeof children === 'string' ? 1 : children.size);

/**
 * A member-local index of each node's children, and of the nodes that the reaper checks.
 * Procedures may use only the sorted listings: a set's insertion order can differ between members.
 */
export class ChildrenIndex implements KeyspaceIndex<TreeValue> {
  readonly #families = new KeyTable<Family>();
  readonly #reapable = new Set<ByteString>();
  /** By path: the share of its sequence numbers that a node has used, from half on. */
  readonly numbersUsed = new Map<ByteString, number>();
  readonly #permanent: readonly ByteString[];
  #nodes = 0;
  #dataBytes = 0;
  #nodesWithAcl = 0;

  /** `permanent`: keys of nodes that are listed even while they have no record. */
  constructor(permanent: readonly ByteString[]) {
    this.#permanent = permanent;
    this.#addPermanent();
  }

  #addPermanent(): void {
    for (const key of this.#permanent) this.#add(key);
  }

  changed(
    key: ByteString,
    before: LiveRecord<TreeValue> | undefined,
    after: LiveRecord<TreeValue> | undefined,
  ): void {
    if (key.charCodeAt(0) !== NODE_LETTER) return;
    this.#dataBytes += dataBytes(after) - dataBytes(before);
    const acls = Number(hasAcl(after)) - Number(hasAcl(before));
    if (acls !== 0 && key !== CONFIG_KEY) this.#nodesWithAcl += acls;
    const node = after?.value;
    const used = node?.kind === 'node' ? (node.creates >>> 0) / SEQUENCE_NUMBERS : 0;
    if (used >= 0.5) this.numbersUsed.set(key.slice(1), Math.min(used, 1));
    else if (this.numbersUsed.size > 0) this.numbersUsed.delete(key.slice(1));
    if (before !== undefined && after !== undefined) return;
    if (after === undefined) this.#remove(key);
    else this.#add(key);
    if (isReapable(before)) this.#reapable.delete(key.slice(1));
    if (isReapable(after)) this.#reapable.add(key.slice(1));
  }

  /** Stores the record's key: separate name strings would cost 32 MB per million nodes. */
  #add(key: ByteString): void {
    if (key === ROOT_KEY) {
      if (this.#nodes === 0) this.#nodes = 1;
      return;
    }
    const parent = parentOfKey(key);
    const family = this.#families.get(parent);
    if (family === undefined) this.#families.add({ key: parent, children: key });
    else {
      if (typeof family.children === 'string') family.children = new SortedNames([family.children]);
      if (!family.children.add(key)) return;
    }
    this.#nodes++;
  }

  #remove(key: ByteString): void {
    // It loses its record when its first write is undone.
    if (this.#permanent.includes(key)) return;
    const parent = parentOfKey(key);
    const family = this.#families.get(parent);
    if (family === undefined) return;
    const { children } = family;
    if (typeof children === 'string' ? children !== key : !children.delete(key)) return;
    this.#nodes--;
    if (typeof children === 'string' || children.size === 0) this.#families.delete(parent);
  }

  /** Names of the children in byte order. */
  list(path: ByteString): readonly ByteString[] {
    const { keys, nameAt } = this.family(path);
    return keys.map((key) => key.slice(nameAt));
  }

  /** The children's keys in byte order, and the name's offset in each. Allocates no strings. */
  family(path: ByteString): { keys: readonly ByteString[]; nameAt: number } {
    // The name follows the key's letter, the parent's path and a slash.
    const nameAt = path === '/' ? 2 : path.length + 2;
    const children = this.#families.get(path)?.children;
    return { keys: typeof children === 'string' ? [children] : (children?.list() ?? NONE), nameAt };
  }

  /** Number of nodes below a path at any depth. */
  descendants(path: ByteString): number {
    if (path === '/') return this.#nodes - 1;
    if (!this.#families.has(path)) return 0;
    const below = `${path}/`;
    let count = 0;
    for (const family of this.#families.values()) {
      if (family.key === path || family.key.startsWith(below)) count += sizeOf(family);
    }
    return count;
  }

  /** Paths of the container and TTL nodes. */
  reapable(): ReadonlySet<ByteString> {
    return this.#reapable;
  }

  get nodes(): number {
    return this.#nodes;
  }

  /** Whether a client has given any node an ACL other than the open one. */
  get hasAcls(): boolean {
    return this.#nodesWithAcl > 0;
  }

  get dataBytes(): number {
    return this.#dataBytes;
  }
}

function dataBytes(record: LiveRecord<TreeValue> | undefined): number {
  return record?.value.kind === 'node' ? record.value.dataBytes : 0;
}

const hasAcl = (record: LiveRecord<TreeValue> | undefined): boolean =>
  record?.value.kind === 'node' && record.value.acl !== OPEN_ACL;

function isReapable(record: LiveRecord<TreeValue> | undefined): boolean {
  const value = record?.value;
  return value?.kind === 'node' && (value.mode === CONTAINER || value.mode === TTL);
}

/** The path of the node's parent. */
function parentOfKey(key: ByteString): ByteString {
  const slash = key.lastIndexOf('/');
  return slash <= 1 ? '/' : key.slice(1, slash);
}
