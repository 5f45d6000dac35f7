import {
  ascending,
  type ByteString,
  groupSliced,
  mapSliced,
  type Sliced,
  sortSliced,
} from '@lockstep/model';
import type { NodeChanged } from '../state/events.ts';
import { EventType, WatcherType } from '../wire/opcodes.ts';
import { parentPath } from '../wire/paths.ts';

/** All watchers of a change share one such object. */
export type WatchEvent = Pick<NodeChanged, 'path' | 'zxid' | 'acl'> & { readonly type: EventType };

export interface Watcher {
  /** Queues an event, unless its `acl` denies the client READ. */
  notify(event: WatchEvent): void;
  /** Called with 1 for each watch that is added, and with -1 for each that ends. */
  countWatch?(change: number): void;
}

/** Each kind has its own table, so that a watch never replaces one of another kind. */
export type WatchKind = 'data' | 'child' | 'persistent' | 'recursive';

/** Approximate memory of a watch, without its path. */
const WATCH_BYTES = 100;

class WatchTable {
  readonly #byPath = new Map<ByteString, Set<Watcher>>();
  readonly #byWatcher = new Map<Watcher, Set<ByteString>>();
  readonly #weigh: (watcher: Watcher, bytes: number) => void;
  #size = 0;

  /** `weigh` is called with the bytes that a watcher's watches gain or lose. */
  constructor(weigh: (watcher: Watcher, bytes: number) => void) {
    this.#weigh = weigh;
  }

  get size(): number {
    return this.#size;
  }

  add(path: ByteString, watcher: Watcher): void {
    const watchers = setAt(this.#byPath, path);
    if (watchers.has(watcher)) return;
    watchers.add(watcher);
    setAt(this.#byWatcher, watcher).add(path);
    this.#size++;
    this.#weigh(watcher, path.length + WATCH_BYTES);
  }

  has(path: ByteString, watcher: Watcher): boolean {
    return this.#byPath.get(path)?.has(watcher) === true;
  }

  at(path: ByteString): ReadonlySet<Watcher> | undefined {
    // Even an empty Map would hash the path.
    return this.#size === 0 ? undefined : this.#byPath.get(path);
  }

  remove(path: ByteString, watcher: Watcher): boolean {
    const watchers = this.#byPath.get(path);
    if (watchers?.delete(watcher) !== true) return false;
    if (watchers.size === 0) this.#byPath.delete(path);
    this.#forget(path, watcher);
    return true;
  }

  #forget(path: ByteString, watcher: Watcher): void {
    const paths = this.#byWatcher.get(watcher);
    paths?.delete(path);
    if (paths?.size === 0) this.#byWatcher.delete(watcher);
    this.#size--;
    this.#weigh(watcher, -path.length - WATCH_BYTES);
  }

  /** Removes and returns all watchers of a path, because one-shot watches end when they fire. */
  takeAll(path: ByteString): ReadonlySet<Watcher> | undefined {
    const watchers = this.at(path);
    if (watchers === undefined) return undefined;
    this.#byPath.delete(path);
    for (const watcher of watchers) this.#forget(path, watcher);
    return watchers;
  }

  watchers(): Iterable<Watcher> {
    return this.#byWatcher.keys();
  }

  pathsOf(watcher: Watcher): Iterable<ByteString> {
    return this.#byWatcher.get(watcher) ?? [];
  }

  paths(): Iterable<ByteString> {
    return this.#byPath.keys();
  }
}

const KINDS_OF_TYPE: ReadonlyMap<number, readonly WatchKind[]> = new Map([
  [WatcherType.Children, ['child']],
  [WatcherType.Data, ['data']],
  [WatcherType.Any, ['data', 'child', 'persistent', 'recursive']],
  [WatcherType.Persistent, ['persistent']],
  [WatcherType.PersistentRecursive, ['recursive']],
]);

export class Watches {
  /** Called with the number of connections that an event reached, if there were any. */
  readonly #measure: (type: EventType, watchers: number) => void;
  readonly #bytes = new Map<Watcher, number>();
  readonly #tables: Readonly<Record<WatchKind, WatchTable>> = {
    data: this.#table(),
    child: this.#table(),
    persistent: this.#table(),
    recursive: this.#table(),
  };

  constructor(measure: (type: EventType, watchers: number) => void = () => {}) {
    this.#measure = measure;
  }

  #fired(type: EventType, watchers: ReadonlySet<Watcher> | undefined): void {
    if (watchers !== undefined && watchers.size > 0) this.#measure(type, watchers.size);
  }

  #table(): WatchTable {
    return new WatchTable((watcher, bytes) => {
      this.#bytes.set(watcher, (this.#bytes.get(watcher) ?? 0) + bytes);
      watcher.countWatch?.(Math.sign(bytes));
    });
  }

  bytesOf(watcher: Watcher): number {
    return this.#bytes.get(watcher) ?? 0;
  }

  add(kind: WatchKind, path: ByteString, watcher: Watcher): void {
    this.#tables[kind].add(path, watcher);
  }

  /** Whether a watch of this `WatcherType` exists; undefined for an unknown type. */
  has(type: number, path: ByteString, watcher: Watcher): boolean | undefined {
    const kinds = KINDS_OF_TYPE.get(type);
    return kinds?.some((kind) => this.#tables[kind].has(path, watcher));
  }

  /** Removes all watches of that type; false when there were none. */
  remove(type: number, path: ByteString, watcher: Watcher): boolean {
    let removed = false;
    for (const kind of KINDS_OF_TYPE.get(type) ?? []) {
      if (this.#tables[kind].remove(path, watcher)) removed = true;
    }
    return removed;
  }

  *dropWatcher(watcher: Watcher): Sliced<void> {
    for (const table of Object.values(this.#tables)) {
      for (const path of table.pathsOf(watcher)) {
        table.remove(path, watcher);
        yield;
      }
    }
    this.#bytes.delete(watcher);
  }

  /**
   * Notifies three groups in order: watchers of the node (including recursive ones above it),
   * watchers of its children, and watchers of its parent's children. A connection gets one event
   * for each group, but a deletion only once.
   */
  fire(change: NodeChanged): void {
    const { type, path, zxid, parentAcl } = change;
    const watchers = this.#dataGroup(path);
    this.#fired(type, watchers);
    if (watchers !== undefined) for (const watcher of watchers) watcher.notify(change);
    const { child, persistent } = this.#tables;
    if (type === EventType.DataChanged || child.size + persistent.size === 0) return;
    if (type === EventType.Deleted) {
      for (const watcher of this.#childGroup(path) ?? []) {
        if (watchers?.has(watcher) !== true) watcher.notify(change);
      }
    }
    if (path === '/') return;
    const parent = parentPath(path);
    const parentWatchers = this.#childGroup(parent);
    this.#fired(EventType.ChildrenChanged, parentWatchers);
    if (parentWatchers === undefined) return;
    const event = { type: EventType.ChildrenChanged, path: parent, zxid, acl: parentAcl };
    for (const watcher of parentWatchers) watcher.notify(event);
  }

  #dataGroup(path: ByteString): ReadonlySet<Watcher> | undefined {
    const { data, persistent, recursive } = this.#tables;
    let group = union(data.takeAll(path), persistent.at(path));
    if (recursive.size === 0) return group;
    for (let at = path; ; at = parentPath(at)) {
      group = union(group, recursive.at(at));
      if (at === '/') return group;
    }
  }

  #childGroup(path: ByteString): ReadonlySet<Watcher> | undefined {
    return union(this.#tables.child.takeAll(path), this.#tables.persistent.at(path));
  }

  /** Read in every iteration, so it must not allocate. */
  get isEmpty(): boolean {
    const { data, child, persistent, recursive } = this.#tables;
    return data.size + child.size + persistent.size + recursive.size === 0;
  }

  get size(): number {
    return Object.values(this.#tables).reduce((sum, table) => sum + table.size, 0);
  }

  /** ZooKeeper's reports leave out one-shot watches of children. */
  get #reported(): WatchTable[] {
    const { data, persistent, recursive } = this.#tables;
    return [data, persistent, recursive];
  }

  #watchers(): Set<Watcher> {
    return new Set(this.#reported.flatMap((table) => [...table.watchers()]));
  }

  /** Connections that watch nodes, with the paths that they watch in ascending order. */
  *byWatcher(): Sliced<[Watcher, ByteString[]][]> {
    const found: [Watcher, ByteString[]][] = [];
    const tables = this.#reported;
    for (const watcher of this.#watchers()) {
      const paths: ByteString[] = [];
      for (const [at, table] of tables.entries()) {
        const earlier = tables.slice(0, at);
        for (const path of table.pathsOf(watcher)) {
          if (!earlier.some((other) => other.has(path, watcher))) paths.push(path);
          yield;
        }
      }
      found.push([watcher, yield* sortSliced(paths, ascending)]);
    }
    return found;
  }

  /** Watched paths, each with its connections. */
  *byPath(): Sliced<[ByteString, Watcher[]][]> {
    const watches: { path: ByteString; watcher: Watcher }[] = [];
    for (const [watcher, paths] of yield* this.byWatcher()) {
      for (const path of paths) {
        watches.push({ path, watcher });
        yield;
      }
    }
    const groups = yield* groupSliced(watches, ({ path }) => path);
    return yield* mapSliced(groups, ([path, same]) => [path, same.map(({ watcher }) => watcher)]);
  }

  *summary(): Sliced<{ connections: number; paths: number; watches: number }> {
    const tables = this.#reported;
    const watches = tables.reduce((sum, table) => sum + table.size, 0);
    const connections = this.#watchers().size;
    let paths = 0;
    for (const [at, table] of tables.entries()) {
      const earlier = tables.slice(0, at);
      for (const path of table.paths()) {
        if (!earlier.some((other) => other.at(path) !== undefined)) paths++;
        yield;
      }
    }
    return { connections, paths, watches };
  }
}

function setAt<K, V>(sets: Map<K, Set<V>>, key: K): Set<V> {
  let set = sets.get(key);
  if (set === undefined) {
    set = new Set();
    sets.set(key, set);
  }
  return set;
}

function union(
  a: ReadonlySet<Watcher> | undefined,
  b: ReadonlySet<Watcher> | undefined,
): ReadonlySet<Watcher> | undefined {
  if (b === undefined) return a;
  if (a === undefined) return b;
  return new Set([...a, ...b]);
}
