// Replays the system calls that strace recorded, and gives every state that a crash could leave.
// One run of a command then stands for a kill at each of its file operations, LevelDB's included.
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';

/** Logs are mostly zeros, so `head` ends at the last other byte. */
interface Content {
  readonly head: Buffer;
  readonly size: number;
}
type Entries = Map<string, Inode>;
interface Inode<T = Content | Entries> {
  now: T;
  synced: T;
}

/** Files and directories (null) by relative path, parents first. */
export type Tree = readonly (readonly [path: string, content: Content | null])[];

export const STRACE_FLAGS = [
  ...['-f', '--seccomp-bpf', '-qq', '-z', '-y', '-xx', '-s', '65536', '-e', 'signal=none', '-e'],
  'trace=/^(open(at)?|p?write(v|64)?|f(data)?sync|(mkdir|unlink|rename)(at2?)?|rmdir)$',
];

const EMPTY: Content = { head: Buffer.alloc(0), size: 0 };
const copyOf = <T>(value: T): T => (value instanceof Map ? (new Map(value) as T) : value);
const inodeOf = <T>(now: T): Inode<T> => ({ now, synced: copyOf(now) });
const unhex = (text: string): Buffer => Buffer.from(text.replaceAll('\\x', ''), 'hex');

function trimmed(bytes: Buffer): Buffer {
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  return bytes.subarray(0, end);
}

function load(path: string): Inode {
  if (fs.statSync(path).isDirectory()) {
    return inodeOf(new Map(fs.readdirSync(path).map((name) => [name, load(join(path, name))])));
  }
  const bytes = fs.readFileSync(path);
  return inodeOf({ head: trimmed(bytes), size: bytes.length });
}

export class TracedDisk {
  readonly #path: string;
  readonly #root: Inode;
  readonly #open = new Map<string, { inode: Inode; isDurable: boolean }>();
  #lastDirectory: Inode | undefined;

  constructor(path: string) {
    this.#path = path;
    this.#root = load(path);
  }

  /** What a kill leaves now. */
  get killed(): Tree {
    return treeOf(this.#root, () => true);
  }

  /** What a power loss may leave now: synced bytes, under no, some or all unsynced names. */
  get powerless(): Tree[] {
    return [
      treeOf(this.#root, () => false),
      treeOf(this.#root, (inode) => inode === this.#lastDirectory),
      treeOf(this.#root, (inode) => inode.now instanceof Map),
    ];
  }

  /** Applies one line of the trace, and describes it if it concerns this directory. */
  apply(line: string): string | undefined {
    const [, call = '', args = '', result = ''] = /^\d+ +(\w+)\((.*)\) += (\d+)/.exec(line) ?? [];
    const [, descriptor = '', opened] = /^(\d+)<([^>]*)>/.exec(args) ?? [];
    const texts = [...args.matchAll(/"([^"]*)"/g)].map(([, text]) => unhex(text!));
    const path = String(opened === undefined ? texts[0] : unhex(opened));
    if (!`${path}/`.startsWith(`${this.#path}/`)) return undefined;
    if (call.startsWith('open')) {
      if (this.#find(path) === undefined) this.#name(path, inodeOf(EMPTY));
      const inode = this.#find(path)!;
      if (args.includes('O_TRUNC')) inode.now = EMPTY;
      this.#open.set(result, { inode, isDurable: args.includes('O_DSYNC') });
    } else if (call.includes('write')) {
      const { inode, isDurable } = this.#open.get(descriptor)!;
      const file = inode as Inode<Content>;
      const at = call.startsWith('p') ? Number(args.split(' ').at(-1)) : file.now.size;
      const write = (old: Content) => written(old, at, Buffer.concat(texts), Number(result));
      file.now = write(file.now);
      if (isDurable) file.synced = write(file.synced);
    } else if (call.endsWith('sync')) {
      const { inode } = this.#open.get(descriptor)!;
      inode.synced = copyOf(inode.now);
    } else if (call.startsWith('mkdir')) this.#name(path, inodeOf(new Map()));
    else {
      if (call.startsWith('rename')) this.#name(String(texts[1]), this.#find(path));
      this.#name(path, undefined);
    }
    return `${call} ${relative(this.#path, path)}`;
  }

  #find(path: string): Inode | undefined {
    if (path === this.#path) return this.#root;
    return (this.#find(dirname(path))!.now as Entries).get(basename(path));
  }

  #name(path: string, inode: Inode | undefined): void {
    this.#lastDirectory = this.#find(dirname(path))!;
    const entries = this.#lastDirectory.now as Entries;
    if (inode === undefined) entries.delete(basename(path));
    else entries.set(basename(path), inode);
  }
}

/** strace cuts long writes off. Only runs of zeros are that long. */
function written(old: Content, at: number, bytes: Buffer, length: number): Content {
  const data = trimmed(bytes);
  const head = Buffer.concat(
    [old.head],
    Math.max(old.head.length, data.length && at + data.length),
  );
  head
    .subarray(at, at + length)
    .fill(0)
    .set(data);
  return { head: trimmed(head), size: Math.max(old.size, at + length) };
}

function treeOf(inode: Inode, survives: (inode: Inode) => boolean, path = ''): Tree {
  const value = survives(inode) ? inode.now : inode.synced;
  if (!(value instanceof Map)) return [[path, value]];
  // LevelDB never reads its diagnostic messages.
  const names = [...value.keys()].filter((name) => !/^LOG(\.old)?$/.test(name)).sort();
  const below = names.flatMap((name) => treeOf(value.get(name)!, survives, join(path, name)));
  return [[path, null], ...below];
}

export const listing = (tree: Tree): string[] =>
  tree.map(([path, file]) =>
    file ? `${path} ${file.size} ${createHash('sha1').update(file.head).digest('hex')}` : path,
  );

export function writeTree(root: string, tree: Tree): void {
  fs.rmSync(root, { recursive: true, force: true });
  for (const [name, file] of tree) {
    const path = join(root, name);
    if (file === null) fs.mkdirSync(path);
    else {
      fs.writeFileSync(path, file.head, { mode: 0o600 });
      fs.truncateSync(path, file.size);
    }
  }
}
