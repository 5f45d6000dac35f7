import { type ByteString, fromByteString, SINCE, toByteString } from '@lockstep/model';
import type { ClusterOption, Transaction } from '@lockstep/state-machine';
import { childPath, parentPath } from '../wire/paths.ts';
import { childrenIndex, findNode, type NodeValue, nodeKey, QUOTA_KEY } from './tree.ts';

/** Whether hard limits refuse what would exceed them; soft ones are for monitoring only. */
export const enforceQuota: ClusterOption<boolean> = {
  name: 'zookeeper-enforce-quota',
  default: false,
  doc: 'Refuse ZooKeeper writes that would exceed a hard quota.',
  since: SINCE.zookeeperQuotas,
};

const QUOTA_PATH = '/zookeeper/quota';
const LIMITS = 'zookeeper_limits';
const STATS = 'zookeeper_stats';
/**
 * Any client may write quota nodes. Only this prefix is parsed, because searching a long text would
 * stall apply on every member.
 */
const NUMBERS_BYTES_MAX = 256;

const visitSteps = (path: ByteString): number => 1 + (path.length >> 6);

/** A quota's usage: the number of nodes, including its root, and the bytes of their data. */
interface Usage {
  readonly count: number;
  readonly bytes: number;
}

/** The tree including the unwritten changes of the current command. */
export interface Drafts {
  readonly tx: Transaction;
  /** By `nodeKey`. */
  find(key: ByteString): NodeValue | undefined;
  dataOf(path: ByteString): Uint8Array | null;
  /** Replaces a node's data without changing its version or times, and fires no watch. */
  rewriteData(path: ByteString, data: Uint8Array): void;
  /** Every node drafted so far; undefined where one was deleted. */
  all(): Iterable<readonly [ByteString, NodeValue | undefined]>;
}

/**
 * Quotas as `setquota` creates them. One node below `/zookeeper/quota` holds the limits, and its
 * sibling holds the current usage. Of nested quotas, only the innermost applies.
 */
export class Quotas {
  readonly #drafts: Drafts;
  readonly #isCounting: boolean;

  constructor(drafts: Drafts) {
    this.#drafts = drafts;
    this.#isCounting = drafts.tx.featureLevel >= SINCE.zookeeperQuotas;
  }

  /** Whether adding `more` at a path stays within the hard limits. */
  allows(path: ByteString, more: Usage): boolean {
    if (!this.#isCounting || !this.#drafts.tx.option(enforceQuota)) return true;
    const quota = this.#quotaPathOf(path);
    if (quota === undefined) return true;
    const limits = this.#numbers(`${quota}/${LIMITS}`);
    const used = this.#numbers(`${quota}/${STATS}`);
    const fits = (key: string, limit: string, added: number): boolean => {
      const most = limits.get(limit) ?? -1;
      return added <= 0 || most < 0 || (used.get(key) ?? 0) + added <= most;
    };
    return (
      fits('count', 'countHardLimit', more.count) && fits('bytes', 'byteHardLimit', more.bytes)
    );
  }

  count(path: ByteString, more: Usage): void {
    if (more.count === 0 && more.bytes === 0) return;
    const quota = this.#isCounting ? this.#quotaPathOf(path) : undefined;
    if (quota === undefined) return;
    const stats = `${quota}/${STATS}`;
    if (this.#drafts.find(nodeKey(stats)) === undefined) return;
    const used = this.#numbers(stats);
    const count = (used.get('count') ?? 0) + more.count;
    this.#write(stats, { count, bytes: (used.get('bytes') ?? 0) + more.bytes });
  }

  /** Initializes a new quota's usage node from the existing subtree. */
  created(path: ByteString): void {
    if (!this.#isCounting || !path.endsWith(STATS)) return;
    const root = parentPath(path).slice(QUOTA_PATH.length);
    if (path !== `${QUOTA_PATH}${root}/${STATS}` || root === '') return;
    this.#write(path, this.#usageOf(root));
  }

  /** The path under `/zookeeper/quota` of the innermost quota that covers `path`, if any. */
  #quotaPathOf(path: ByteString): ByteString | undefined {
    const drafts = this.#drafts;
    if (drafts.find(QUOTA_KEY)?.children === 0) return undefined;
    for (let at = path; at !== '/'; at = parentPath(at)) {
      const quota = `${QUOTA_PATH}${at}`;
      if (drafts.find(nodeKey(`${quota}/${LIMITS}`)) !== undefined) return quota;
    }
    return undefined;
  }

  #usageOf(root: ByteString): Usage {
    const { tx } = this.#drafts;
    const total = { count: 0, bytes: 0 };
    const add = (node: NodeValue | undefined, sign: 1 | -1): void => {
      if (node === undefined) return;
      total.count += sign;
      total.bytes += sign * node.dataBytes;
    };
    // Only sums are computed, so the order of the index cannot affect the result.
    const open = [root];
    for (let path = open.pop(); path !== undefined; path = open.pop()) {
      tx.spend(visitSteps(path));
      add(findNode(tx, path), 1);
      for (const name of childrenIndex(tx).list(path)) open.push(childPath(path, name));
    }
    for (const [path, node] of this.#drafts.all()) {
      tx.spend(visitSteps(path));
      if (path !== root && !path.startsWith(`${root}/`)) continue;
      add(findNode(tx, path), -1);
      add(node, 1);
    }
    return total;
  }

  /** Parses text such as `count=3,bytes=-1=;byteHardLimit=20` into numbers by name. */
  #numbers(path: ByteString): ReadonlyMap<string, number> {
    const data = this.#drafts.dataOf(path)?.subarray(0, NUMBERS_BYTES_MAX);
    const text = toByteString(data ?? new Uint8Array(0));
    const pairs = [...text.matchAll(/(\w+)=(-?\d{1,15})/g)];
    return new Map(pairs.map(([, name = '', value]) => [name, Number(value)]));
  }

  #write(path: ByteString, { count, bytes }: Usage): void {
    this.#drafts.rewriteData(path, fromByteString(`count=${count},bytes=${bytes}`));
  }
}
