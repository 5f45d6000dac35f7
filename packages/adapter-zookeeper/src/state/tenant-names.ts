import type { ByteString } from '@lockstep/model';
import type { ChangeEvent, NamedRecords, NameSpace } from '@lockstep/state-machine';
import { isValidPath } from '../wire/paths.ts';
import type { TreeValue } from './tree.ts';

function faultOf(prefix: ByteString): string | undefined {
  if (prefix.startsWith('/zookeeper/')) return '/zookeeper holds the nodes of the cluster itself';
  const path = prefix.slice(0, -1);
  return path !== '/' && isValidPath(path) ? undefined : 'it must be a path below /, such as /pay';
}

export const ZOOKEEPER_NAMES: NameSpace = {
  name: 'zookeeper',
  defaultPrefixes: (tenant) => [`/${tenant}/`],
  isTree: true,
  faultOf,
};

const QUOTA_USAGE = /^d\/zookeeper\/quota\/.*\/zookeeper_stats$/s;

/** A parent's count of children, or the usage of a ZooKeeper quota. No request writes only it. */
function isBookkeeping({ key, record, previous }: ChangeEvent): boolean {
  const after = record?.value as TreeValue | undefined;
  if (after?.kind !== 'node') return QUOTA_USAGE.test(key);
  // The root has no record before its first change.
  const before = previous === undefined ? UNCHANGED : (previous.value as typeof after);
  const { czxid, mzxid, aversion } = after;
  return czxid === before.czxid && mzxid === before.mzxid && aversion === before.aversion;
}

const UNCHANGED = { czxid: 0, mzxid: 0, aversion: 0 } as const;

export const ZOOKEEPER_RECORDS: NamedRecords<TreeValue> = {
  space: ZOOKEEPER_NAMES,
  nameOf: (key) => key.slice(1),
  isBookkeeping,
};
