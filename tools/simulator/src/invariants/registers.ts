import { ETCD, type EtcdValue, valueBytes } from '@lockstep/adapter-etcd';
import { type RedisValue, redisKeyspaces } from '@lockstep/adapter-redis';
import { type TreeValue, ZOOKEEPER_KEYSPACE } from '@lockstep/adapter-zookeeper';
import { type ByteString, bisect, type Revision, toByteString } from '@lockstep/model';
import type { AnyKeyspace, ChangeEvent } from '@lockstep/state-machine';
import type { History } from './history.ts';
import { withTreeData } from './tree-data.ts';

/** A key's value from one transaction until the next that changes the key. */
export interface Version {
  /** Ordinal of the transaction. */
  readonly ordinal: number;
  readonly revision: Revision;
  readonly sub: number;
  readonly createRevision: Revision;
  /** The value as bytes of text; undefined when the key is absent. */
  readonly text: string | undefined;
}

/** Database 0, which the Redis clients use. */
export const REDIS: AnyKeyspace = redisKeyspaces[0]!;
const TEXTS = new Map<AnyKeyspace, (value: unknown) => string>([
  [ETCD, (value) => toByteString(valueBytes(value as EtcdValue))],
  [REDIS, (value) => (value as RedisValue as { text?: string }).text ?? ''],
  [ZOOKEEPER_KEYSPACE, (value) => treeText(value as TreeValue)],
]);

function treeText(value: TreeValue): string {
  if (value.kind === 'node') return `v${value.version}`;
  return value.bytes === null ? '' : toByteString(value.bytes);
}

/** All versions of the keys that clients see, for checking their reads. */
export class Registers {
  readonly tree: AnyKeyspace = ZOOKEEPER_KEYSPACE;
  readonly #tables = new Map<AnyKeyspace, Map<ByteString, Version[]>>();
  readonly #history: History;
  /** Highest revision through each transaction. */
  readonly #revisions: Revision[] = [];
  #revision: Revision = 1;

  constructor(history: History) {
    this.#history = history;
    for (const keyspace of TEXTS.keys()) this.#tables.set(keyspace, new Map());
    history.listeners.push({
      transaction: ({ revision, events }) => {
        if (revision > this.#revision) this.#revision = revision;
        this.#revisions.push(this.#revision);
        for (const event of events) {
          if (event.kind !== 'change') continue;
          for (const change of withTreeData(event)) this.#change(change);
        }
      },
    });
  }

  get count(): number {
    return this.#history.transactionCount;
  }

  /** The highest revision up to a transaction. Ordinal -1 is the empty store. */
  revisionThrough(ordinal: number): Revision {
    return this.#revisions[ordinal] ?? 1;
  }

  /** Ordinal of the last transaction that a read at `revision` is certain to reflect. */
  ordinalOf(revision: Revision): number {
    const low = bisect(0, this.#revisions.length, (at) => this.#revisions[at]! < revision);
    return this.#revisions[low] === revision ? low : low - 1;
  }

  of(keyspace: AnyKeyspace, key: ByteString): readonly Version[] {
    return this.#tables.get(keyspace)?.get(key) ?? [];
  }

  keys(keyspace: AnyKeyspace): ByteString[] {
    return [...(this.#tables.get(keyspace)?.keys() ?? [])].sort();
  }

  /** Undefined if the key had never existed by that revision. */
  at(keyspace: AnyKeyspace, key: ByteString, revision: Revision): Version | undefined {
    const versions = this.of(keyspace, key);
    const low = bisect(0, versions.length, (at) => versions[at]!.revision <= revision);
    return versions[low - 1];
  }

  #change({ keyspace, key, revision, sub, record }: ChangeEvent): void {
    const table = this.#tables.get(keyspace);
    if (table === undefined) return;
    const text = record === undefined ? undefined : TEXTS.get(keyspace)!(record.value);
    const versions = table.get(key) ?? [];
    table.set(key, versions);
    // A change of the deadline alone is not a new version.
    if (keyspace === REDIS && versions.at(-1)?.text === text) return;
    const ordinal = this.#revisions.length - 1;
    const createRevision = record?.createRevision ?? 0;
    versions.push({ ordinal, revision, sub, createRevision, text });
  }
}
