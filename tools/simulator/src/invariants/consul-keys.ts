import { CONSUL_ENTRIES, type ConsulEntry } from '@lockstep/adapter-consul';
import { type Revision, toByteString } from '@lockstep/model';
import type { ChangeEvent } from '@lockstep/state-machine';
import type { ConsulAnswer } from '../adapters/consul-request.ts';
import type { World } from '../world.ts';
import type { History } from './history.ts';

/** A key, or with a final slash every key under it. */
type Scope = string;

export interface ShownEntry {
  readonly Key: string;
  readonly Value: string | null;
  readonly Session?: string;
  readonly ModifyIndex: number;
}

interface Version {
  readonly revision: Revision;
  readonly atUs: number;
  /** Undefined: deleted. */
  readonly line: string | undefined;
}

export const entriesOf = ({ status, text }: ConsulAnswer): ShownEntry[] =>
  status === 200 ? JSON.parse(text) : [];

const lineOf = ({ Key, Value, Session = '', ModifyIndex }: ShownEntry): string =>
  `${Key}=${Buffer.from(Value ?? '', 'base64')} ${Session} @${ModifyIndex}`;

/** Checks the replies of Consul's KV API against the canonical history. */
export class ConsulKeys {
  readonly #world: World;
  readonly #versions = new Map<string, Version[]>();
  /** The revision that wrote each value. Every request writes a unique value. */
  readonly #written = new Map<string, Revision>();
  readonly #refused = new Set<string>();
  readonly #indexes = new Map<Scope, Revision>();
  /** The newest revision that any client knows of. */
  #known: Revision = 0;

  constructor(world: World, history: History) {
    this.#world = world;
    history.listeners.push({
      transaction: ({ events }) => {
        for (const event of events) {
          if (event.kind === 'change' && event.keyspace === CONSUL_ENTRIES) this.#change(event);
        }
      },
    });
  }

  /** Call when a read is sent. The returned function checks the answer and returns its entries. */
  read(scope: Scope, isStale: boolean): (answer: ConsulAnswer) => ShownEntry[] {
    const known = isStale ? 0 : this.#known;
    const formerIndex = isStale ? 0 : (this.#indexes.get(scope) ?? 0);
    return (answer) => {
      const { index } = answer;
      const entries = entriesOf(answer);
      const shown = entries.map(lineOf).join();
      const lines = this.#versionsAt(scope, index).flatMap(({ line }) => line ?? []);
      const what = `${scope} is [${shown}] at index ${index}`;
      if (shown !== lines.join()) this.#world.fail('IndexNamesResult', `${what}, not [${lines}]`);
      if (index < formerIndex) this.#world.fail('IndexNeverFalls', `${what} after ${formerIndex}`);
      const missed = this.#versionsAt(scope, known).find(({ revision }) => revision > index);
      if (missed) this.#world.fail('LinearizableRead', `${what}; ${missed.revision} was known`);
      this.#indexes.set(scope, Math.max(index, this.#indexes.get(scope) ?? 0));
      this.#known = Math.max(this.#known, index);
      return entries;
    };
  }

  wrote(value: string, isDone: boolean): void {
    const revision = this.#written.get(value);
    if (isDone && revision === undefined) this.#world.fail('NoAckedLoss', `${value} is not there`);
    if (!isDone) this.#refused.add(value);
    if (!isDone && revision !== undefined) this.#failRefused(value);
    this.#known = Math.max(this.#known, revision ?? 0);
  }

  /** WatchReliable: a query still waits, though the cluster has been at rest since `sinceUs`. */
  waits(scope: Scope, index: Revision, sinceUs: number): void {
    const newest = this.#versionsAt(scope, Number.POSITIVE_INFINITY);
    const missed = newest.find(({ revision, atUs }) => revision > index && atUs < sinceUs);
    if (missed === undefined) return;
    this.#world.fail('WatchReliable', `${scope} changed at ${missed.revision}; ${index} waits`);
  }

  /** The version at `index` of each key in the scope, in key order. */
  #versionsAt(scope: Scope, index: Revision): Version[] {
    const isInScope = (key: string) =>
      scope.endsWith('/') ? key.startsWith(scope) : key === scope;
    const keys = [...this.#versions.keys()].filter(isInScope).sort();
    return keys.flatMap(
      (key) => this.#versions.get(key)!.findLast(({ revision }) => revision <= index) ?? [],
    );
  }

  #change({ key, revision, record, previous }: ChangeEvent): void {
    const entry = record?.value as ConsulEntry | undefined;
    const value = entry === undefined ? '' : toByteString(entry.value);
    const line = entry && `${key}=${value} ${entry.session} @${record!.modRevision}`;
    const versions = this.#versions.get(key) ?? [];
    this.#versions.set(key, versions);
    versions.push({ revision, atUs: this.#world.nowUs, line });
    this.#written.set(value, revision);
    if (this.#refused.has(value)) this.#failRefused(value);
    // The value of a conditional write names its key and the index that it asked for.
    const [, checked, index] = /if:(.*):(\d+)$/.exec(value) ?? [];
    if (checked === key && Number(index) !== (previous?.modRevision ?? 0)) {
      this.#world.fail('GuardedWrite', `${value} replaces ${previous?.modRevision}`);
    }
  }

  #failRefused(value: string): void {
    this.#world.fail('TransactionAtomic', `${value} is written, although it was refused`);
  }
}
