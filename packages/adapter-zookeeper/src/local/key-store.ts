import { BinaryReader, type ByteString, EMPTY_BYTES, LIMITS } from '@lockstep/model';
import { type KeyStore, keyText, type LeaseName } from '@lockstep/replica';
import { type Lease, RECORD_OVERHEAD_BYTES, type StateView } from '@lockstep/state-machine';
import { adminWriteCommand } from '../procedures/admin-write.ts';
import { rollbackCommand } from '../procedures/rollback.ts';
import { type Acl, maskDigests, OPEN_ACL, readAcl } from '../state/acl.ts';
import { NO_DATA, settingReader } from '../state/setting-reader.ts';
import {
  childrenIndex,
  findNode,
  isSystemPath,
  NodeMode,
  type NodeValue,
  nodeKey,
  pathOfNodeKey,
  readData,
  ZOOKEEPER_KEYSPACE,
} from '../state/tree.ts';
import { ErrorCode } from '../wire/errors.ts';
import { Permission } from '../wire/opcodes.ts';
import { isValidPath, parentPath } from '../wire/paths.ts';
import { readCheckFor } from './read-check.ts';

const MODES = ['persistent', 'ephemeral', 'container', 'ttl'] as const;
const PERMISSION_LETTERS = [
  [Permission.Create, 'c'],
  [Permission.Delete, 'd'],
  [Permission.Read, 'r'],
  [Permission.Write, 'w'],
  [Permission.Admin, 'a'],
] as const;

const REFUSALS: Readonly<Record<number, string>> = {
  [ErrorCode.NoAuth]:
    'the ACL of the node or its parent must allow this to world:anyone or sasl:TENANT',
  [ErrorCode.NotEmpty]: 'the node has children; delete them first',
  [ErrorCode.NoChildrenForEphemerals]: 'an ephemeral node cannot have children',
  [ErrorCode.QuotaExceeded]: 'the store or a quota above this node is full; delete something first',
};

const sessionHex = (id: bigint): string => `0x${BigInt.asUintN(64, id).toString(16)}`;

export const nameSession = ({ id }: Lease): LeaseName => ({ id: sessionHex(id), kind: 'session' });

/** Formats an ACL in zkCli's syntax. */
function aclText(acl: Acl): string {
  const entries = maskDigests(acl).map(({ scheme, id, perms }) => {
    const letters = PERMISSION_LETTERS.map(([bit, letter]) => (perms & bit ? letter : ''));
    return `${scheme}:${id}:${letters.join('')}`;
  });
  return keyText(entries.join(','));
}

function factsOf(node: NodeValue): Record<string, string> {
  return {
    type: MODES[node.mode],
    version: String(node.version),
    children: String(node.children),
    acl: aclText(node.acl),
    ...(node.mode === NodeMode.Ephemeral && { session: sessionHex(node.owner) }),
  };
}

function* pathsBelow(
  state: StateView,
  prefix: ByteString,
  deep: boolean,
  mayList?: (path: ByteString) => boolean,
): Iterable<ByteString> {
  const parents = [prefix === '' ? '/' : parentPath(`${prefix}x`)];
  for (let parent = parents.pop(); parent !== undefined; parent = parents.pop()) {
    if (mayList?.(parent) === false) continue;
    for (const key of childrenIndex(state).family(parent).keys) {
      const path = key.slice(1);
      yield path;
      if (!path.startsWith(prefix) || !findNode(state, path)?.children) continue;
      if (deep) parents.push(path);
      else yield `${path}/`;
    }
  }
}

export const zookeeperKeyStore: KeyStore = {
  name: 'zookeeper',
  keyspace: ZOOKEEPER_KEYSPACE,
  enforcesTenants: true,
  separators: '/',
  *sizes(state) {
    const { codec } = ZOOKEEPER_KEYSPACE;
    for (const [key, { value }] of state.eachRecord(ZOOKEEPER_KEYSPACE)) {
      // A node's stat and data are two records, whose keys differ in their first letter.
      yield [key.slice(1), RECORD_OVERHEAD_BYTES + key.length + codec.sizeBytes(value)];
    }
  },
  candidates: pathsBelow,
  settings: {
    ...settingReader,
    readCheckFor,
    describeAccess: (access) => aclText(readAcl(new BinaryReader(access))),
    encode(writes) {
      const nodes = writes.map(({ key, value, form, access, counter = 0, ifRevision }) => ({
        path: key,
        ifZxid: ifRevision,
        data: form === NO_DATA ? null : value,
        acl: access ? readAcl(new BinaryReader(access)) : OPEN_ACL,
        counter,
      }));
      return rollbackCommand(nodes);
    },
  },
  read(state, path) {
    const node = findNode(state, path);
    if (node === undefined) return undefined;
    return {
      value: readData(state, path, node) ?? EMPTY_BYTES,
      createRevision: node.czxid,
      modRevision: node.mzxid,
      lease: state.get(ZOOKEEPER_KEYSPACE, nodeKey(path))?.lease ?? 0,
      deadline: 0,
      facts: factsOf(node),
    };
  },
  changedKey({ key, record, revision }) {
    // A parent's record changes with its children, but its data does not.
    const isPut = (record?.value as NodeValue | undefined)?.mzxid === revision;
    return record === undefined || isPut ? pathOfNodeKey(key) : undefined;
  },
  encode(state, { key: path, value: data, ifRevision, byTenant }) {
    if (!isValidPath(path)) return { refused: 'a ZooKeeper path looks like /app/config' };
    if (isSystemPath(path)) return { refused: 'this node belongs to the server' };
    // Each missing parent stores its whole path.
    const isCostly =
      byTenant && path.split('/').length * path.length > LIMITS.commandBytesMaxZooKeeper;
    if (isCostly && data !== undefined && findNode(state, parentPath(path)) === undefined) {
      return { refused: 'the path is too deep; create its parents first' };
    }
    const command = adminWriteCommand({ path, data, ifZxid: ifRevision });
    if (command.length <= LIMITS.commandBytesMaxZooKeeper) return command;
    return { refused: `path and data exceed ${LIMITS.commandBytesMaxZooKeeper} bytes` };
  },
  outcomeOf(result) {
    if (result === ErrorCode.Ok) return 'changed';
    if (result === ErrorCode.NoNode) return 'absent';
    if (result === ErrorCode.BadVersion) return 'conflict';
    return { refused: REFUSALS[result as number] ?? `ZooKeeper error ${result}` };
  },
};
