import { type ByteString, fromByteString, toByteString } from '@lockstep/model';
import type { ClusterOption, Transaction } from '@lockstep/state-machine';
import { childPath, parentPath } from '../wire/paths.ts';
import { childrenIndex, findNode, type NodeValue, nodeKey } from './tree.ts';

/** Whether hard limits refuse what would exceed them; soft ones are for monitoring only. */
export const enforceQuota: ClusterOption<boolean> = {
  name: 'zookeeper-enforce-quota',
  default: false,
  doc: 'Refuse ZooKeeper writes that would exceed a hard quota.',
  since: 2,
};

/** Members of the level before do not count, and all must do alike. */
const QUOTA_LEVEL = 2;

const QUOTA_PATH = '/zookeeper/quota';
const QUOTA_KEY = nodeKey(QUOTA_PATH);
const LIMITS = 'zookeeper_limits';
const STATS = 'zookeeper_stats';
/** Any client may write those nodes. What comes behind is not looked at: to search a long text of
 * something else would hold up every member. */
const NUMBERS_BYTES_MAX = 256;

const visitSteps = (path: ByteString): number => 1 + (path.length >> 6);

/** What a quota counts: nodes, the one it is set on included, and bytes of their data. */
interface Usage {
  readonly count: number;
  readonly bytes: number;
}

/** The tree as a change that is not written yet leaves it. */
export interface Drafts {
  readonly tx: Transaction;
  /** By `nodeKey`. */
  find(key: ByteString): NodeValue | undefined;
  dataOf(path: ByteString): Uint8Array | null;
  /** New data, while nothing else of the node's stat moves and nobody is told. */
  rewriteData(path: ByteString, data: Uint8Array): void;
  /** Every node drafted so far; undefined where one was deleted. */
  all(): Iterable<readonly [ByteString, NodeValue | undefined]>;
}

/**
 * Quotas as `setquota` makes them: limits in one node below `/zookeeper/quota`, and beside it one
 * in which the usage is kept with each change. Of nested quotas only the innermost counts.
 */
export class Quotas {
  readonly #drafts: Drafts;
  readonly #isCounting: boolean;

  constructor(drafts: Drafts) {
    this.#drafts = drafts;
    this.#isCounting = drafts.tx.featureLevel >= QUOTA_LEVEL;
  }

  /** Whether so much more at a path stays within the hard limits. */
  allows(path: ByteString, more: Usage): boolean {
    if (!this.#isCounting || !this.#drafts.tx.option(enforceQuota)) return true;
    const place = this.#placeOf(path);
    if (place === undefined) return true;
    const limits = this.#numbers(`${place}/${LIMITS}`);
    const used = this.#numbers(`${place}/${STATS}`);
    const fits = (key: string, limit: string, added: number): boolean => {
      const most = limits.get(limit) ?? -1;
      return added <= 0 || most < 0 || (used.get(key) ?? 0) + added <= most;
    };
    return (
      fits('count', 'countHardLimit', more.count) && fits('bytes', 'byteHardLimit', more.bytes)
    );
  }

  /** Counts what a change at a path added, or took away. */
  count(path: ByteString, more: Usage): void {
    if (more.count === 0 && more.bytes === 0) return;
    const place = this.#isCounting ? this.#placeOf(path) : undefined;
    if (place === undefined) return;
    const stats = `${place}/${STATS}`;
    if (this.#drafts.find(nodeKey(stats)) === undefined) return;
    const used = this.#numbers(stats);
    const count = (used.get('count') ?? 0) + more.count;
    this.#write(stats, { count, bytes: (used.get('bytes') ?? 0) + more.bytes });
  }

  /** The node of a new quota's usage starts with what is there. */
  created(path: ByteString): void {
    if (!this.#isCounting || !path.endsWith(STATS)) return;
    const root = parentPath(path).slice(QUOTA_PATH.length);
    if (path !== `${QUOTA_PATH}${root}/${STATS}` || root === '') return;
    this.#write(path, this.#usageOf(root));
  }

  /** Where the innermost quota above a path is kept; undefined when there is none. */
  #placeOf(path: ByteString): ByteString | undefined {
    const drafts = this.#drafts;
    if (drafts.find(QUOTA_KEY)?.children === 0) return undefined;
    for (let at = path; at !== '/'; at = parentPath(at)) {
      const place = `${QUOTA_PATH}${at}`;
      if (drafts.find(nodeKey(`${place}/${LIMITS}`)) !== undefined) return place;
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
    // Sums alone: the order in which the index gives its names does not show.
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

  /** `count=3,bytes=-1=;byteHardLimit=20` as its numbers by name. */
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
