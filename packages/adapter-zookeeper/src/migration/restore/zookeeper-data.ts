import { createHash } from 'node:crypto';
import { ascending, type ByteString, FEATURE_LEVEL_FLOOR, type Revision } from '@lockstep/model';
import { encodeAdvanceRevision, encodeRaiseFeatureLevel } from '@lockstep/state-machine';
import { importNodesCommand, importTypesCommand } from '../../procedures/import.ts';
import { openSessionCommand } from '../../procedures/sessions.ts';
import {
  formatZxid,
  type ImportedNode,
  newestZxid,
  nodeProblem,
  writeImportedNode,
  writeImportedType,
} from '../../state/imported-node.ts';
import { sessionPassword } from '../../state/session-password.ts';
import { parentPath } from '../../wire/paths.ts';
import { Batches } from '../import/batches.ts';
import { Finding, noteSchemes, pathText } from '../import/findings.ts';
import { QUOTA_PATH, SystemNodes } from '../import/system-nodes.ts';
import { type DataDirectories, replayFiles, stampOfLogs } from './data-files.ts';
import { ReplayedTree } from './replayed-tree.ts';
import { type StoredNode, ttlOfOwner } from './stored-node.ts';

/** What the files of a stopped ZooKeeper server hold. */
export interface ZooKeeperData {
  /** Applied in order to a fresh state, they build the sessions and the tree. */
  readonly commands: readonly Uint8Array[];
  /** Equal for two servers with the same state, however their files differ. */
  readonly fingerprint: string;
  readonly lastZxid: Revision;
  /** The snapshot that was read, and how many transactions were replayed after it. */
  readonly snapshot: string | undefined;
  readonly transactions: number;
  readonly nodes: number;
  readonly ephemerals: number;
  readonly sessions: number;
  readonly shortestSessionMs: number | undefined;
  /** Whether the tree was compared with the digest that ZooKeeper logged. */
  readonly verified: boolean;
  readonly unknownSchemes: Finding;
  readonly saslNodes: Finding;
  readonly warnings: readonly string[];
}

/** Reads and checks a server's snapshot and log. It writes nothing. */
export async function readZooKeeperData(
  directories: DataDirectories,
  { skipDigest = false } = {},
): Promise<ZooKeeperData> {
  const stamp = stampOfLogs(directories);
  const replayed = await replayFiles(directories, () => new ReplayedTree());
  if (stampOfLogs(directories) !== stamp) {
    throw new Error(`the log of ${directories.data} is still being written; stop ZooKeeper first`);
  }
  const { sink: tree, digest, warnings } = replayed;
  const verified = digest !== undefined && !skipDigest;
  if (verified && tree.digest() !== digest.value) {
    throw new Error(
      `the tree in ${directories.data} does not match the digest that ZooKeeper logged at ` +
        `${formatZxid(digest.zxid)}${mismatchAdvice(tree)}`,
    );
  }
  const sessions = [...tree.sessions].sort(([a], [b]) => ascending(a, b));
  const encoded = new TreeEncoder(tree).encode();
  if (encoded.orphans > 0) {
    warnings.push(`Dropped ephemeral nodes whose sessions had ended: ${encoded.orphans}.`);
  }
  if (encoded.zxid > replayed.lastZxid) {
    throw new Error(
      `${replayed.snapshot} has changes up to ${formatZxid(encoded.zxid)}, but the log ends at ` +
        `${formatZxid(replayed.lastZxid)}; check --source-log-dir, or use another server's ` +
        'directories',
    );
  }
  const commands = [
    encodeRaiseFeatureLevel(FEATURE_LEVEL_FLOOR),
    ...sessions.map(([id, timeoutMs]) =>
      // A lease without a TTL would never end.
      openSessionCommand({ id, timeoutMs: Math.max(1, timeoutMs), password: sessionPassword(id) }),
    ),
    ...encoded.commands,
    encodeAdvanceRevision(replayed.lastZxid),
  ];
  const hash = createHash('sha256');
  for (const command of commands) hash.update(command);
  const timeouts = sessions.map(([, timeoutMs]) => timeoutMs).sort(ascending);
  return {
    commands,
    fingerprint: hash.digest('hex'),
    lastZxid: replayed.lastZxid,
    snapshot: replayed.snapshot,
    transactions: replayed.transactions,
    nodes: encoded.nodes,
    ephemerals: encoded.ephemerals,
    sessions: sessions.length,
    shortestSessionMs: timeouts[0],
    verified,
    unknownSchemes: encoded.unknownSchemes,
    saslNodes: encoded.saslNodes,
    warnings,
  };
}

/** ZooKeeper stores paths in UTF-8, but its digest hashes them in the JVM's default charset. */
function mismatchAdvice(tree: ReplayedTree): string {
  const path = [...tree.nodes.keys()].find((one) => /[\x80-\xff]/.test(one));
  if (path === undefined) return "; use another server's directories, or pass --skip-hash-check";
  return (
    `. For names outside ASCII, such as ${pathText(path)}, the digest can be checked only if the ` +
    "default charset of ZooKeeper's JVM was UTF-8. If it was not, pass --skip-hash-check; the " +
    "files' checksums are still verified. Otherwise use another server's directories"
  );
}

/** Turns a replayed tree into import commands, in an order that depends on the tree alone. */
class TreeEncoder {
  commands: Uint8Array[] = [];
  readonly unknownSchemes = new Finding();
  readonly saslNodes = new Finding();
  nodes = 0;
  ephemerals = 0;
  orphans = 0;
  /** The highest zxid in any stat. */
  zxid: Revision = 0;
  readonly #tree: ReplayedTree;
  readonly #batches = new Batches(writeImportedNode);
  /** The newest mtime. TTLs are measured against it, since members must not use their clocks. */
  #time = 0;

  constructor(tree: ReplayedTree) {
    this.#tree = tree;
  }

  encode(): this {
    const { nodes, sessions } = this.#tree;
    const system = new SystemNodes();
    const typed: [StoredNode, ttlMs: number][] = [];
    // A parent's path sorts before those of its children.
    const paths = [...nodes.keys()].sort();
    for (const path of paths) if (path.startsWith(QUOTA_PATH)) system.noteQuota(path);
    for (const path of paths) {
      const stored = nodes.get(path)!;
      const isEphemeral = stored.owner !== 0n && sessions.has(stored.owner);
      const ttlMs = isEphemeral ? undefined : ttlOfOwner(stored.owner);
      if (ttlMs !== undefined) typed.push([stored, ttlMs]);
      else if (isEphemeral) this.ephemerals++;
      else if (stored.owner !== 0n) {
        // ZooKeeper deletes these at its start too.
        this.orphans++;
        continue;
      }
      const node = system.adapt(this.#imported(stored, isEphemeral ? stored.owner : 0n));
      if (node !== undefined) this.#add(node);
    }
    for (const node of system.rest()) this.#add(node);
    const types = new Batches(writeImportedType);
    for (const [{ path, czxid, mtime }, ttlMs] of typed) {
      types.add({ path, czxid, ttlMs, ageMs: this.#time - mtime });
    }
    this.commands.push(...this.#batches.takeRest().map(importNodesCommand));
    this.commands = this.commands.concat(types.takeRest().map(importTypesCommand));
    return this;
  }

  #imported(stored: StoredNode, owner: bigint): ImportedNode {
    const { path, acl } = stored;
    if (acl === undefined) throw cannotRestore(path, 'neither snapshot nor log has its ACL');
    if (!this.#tree.nodes.has(parentPath(path))) throw cannotRestore(path, 'it has no parent');
    return { ...stored, acl, owner };
  }

  #add(node: ImportedNode): void {
    const problem = nodeProblem(node);
    if (problem !== undefined) throw cannotRestore(node.path, problem);
    this.#batches.add(node);
    this.commands.push(...this.#batches.takeFull().map(importNodesCommand));
    noteSchemes(this, node.path, node.acl);
    this.nodes++;
    this.zxid = Math.max(this.zxid, newestZxid(node));
    this.#time = Math.max(this.#time, node.mtime);
  }
}

const cannotRestore = (path: ByteString, why: string): Error =>
  new Error(`cannot restore ${pathText(path)}: ${why}`);
