import type { Revision } from '@lockstep/model';
import type { ChangeEvent } from '@lockstep/state-machine';
import type { Event } from '../../gen/kv.ts';
import { type WatchCreateRequest, WatchCreateRequest_FilterType } from '../../gen/rpc.ts';
import type { Subscriber } from '../../local/hub.ts';
import type { EtcdRecord } from '../../state/keyspace.ts';
import { isEmptyRange, type KeyRange, keyRange } from '../../wire/key-range.ts';
import { watchEvent } from '../replies.ts';
import type { StretchRequest } from './catch-up.ts';

export interface WatcherOutput {
  /** True while the client reads too slowly for more events to be queued. */
  readonly congested: boolean;
  /** The changes of one transaction, in order. */
  changed(watcher: Watcher, revision: Revision, changes: readonly ChangeEvent[]): void;
  /** The watcher has fallen behind and must catch up from history. */
  behind(watcher: Watcher): void;
}

export interface WatcherOptions {
  readonly range: KeyRange;
  /** As requested: 0 means from now on. */
  readonly startRevision: Revision;
  readonly wantsPuts: boolean;
  readonly wantsDeletes: boolean;
  readonly wantsPrevious: boolean;
  readonly progressNotify: boolean;
  readonly fragment: boolean;
}

/** A create request's options; undefined when its range can hold no key. */
export function watcherOptions(request: WatchCreateRequest): WatcherOptions | undefined {
  const key = request.key.length === 0 ? '\0' : request.key.toString('latin1');
  const range = keyRange(key, request.rangeEnd.toString('latin1'));
  if (isEmptyRange(range)) return undefined;
  return {
    range,
    startRevision: request.startRevision,
    wantsPuts: !request.filters.includes(WatchCreateRequest_FilterType.NOPUT),
    wantsDeletes: !request.filters.includes(WatchCreateRequest_FilterType.NODELETE),
    wantsPrevious: request.prevKv,
    progressNotify: request.progressNotify,
    fragment: request.fragment,
  };
}

/**
 * One watcher of one stream. While live, it gets each transaction's events at apply. When the
 * stream is congested, it drops them and later catches up from history, so a slow client costs a
 * revision number instead of a queue.
 */
export class Watcher implements Subscriber {
  readonly id: bigint;
  readonly options: WatcherOptions;
  /** While behind: first revision not sent. While live: no event below it is sent. */
  next: Revision;
  live: boolean;
  closed = false;
  /** Events were sent since the last progress tick. */
  active = false;
  readonly #output: WatcherOutput;
  #pending: ChangeEvent[] = [];

  /** `present` is the store's revision when it is created. */
  constructor(id: bigint, options: WatcherOptions, present: Revision, output: WatcherOutput) {
    this.id = id;
    this.options = options;
    this.next = options.startRevision === 0 ? present + 1 : options.startRevision;
    this.live = this.next > present;
    this.#output = output;
  }

  get range(): KeyRange {
    return this.options.range;
  }

  offer(event: ChangeEvent): boolean {
    if (!this.live || event.revision < this.next) return false;
    const { wantsPuts, wantsDeletes } = this.options;
    if (event.record === undefined ? !wantsDeletes : !wantsPuts) return false;
    this.#pending.push(event);
    return this.#pending.length === 1;
  }

  flush(revision: Revision): void {
    const changes = this.#pending;
    this.#pending = [];
    if (this.closed) return;
    if (this.#output.congested) {
      this.next = changes[0]!.revision;
      this.live = false;
      this.#output.behind(this);
      return;
    }
    this.active = true;
    this.#output.changed(this, revision, changes);
  }

  skipped(seen: Revision): void {
    if (!this.live || this.closed) return;
    this.next = Math.max(this.next, seen + 1);
    this.live = false;
    this.#output.behind(this);
  }

  stretch(revisionsMax: number, changesMax: number): StretchRequest {
    const { range, wantsPuts, wantsDeletes, wantsPrevious } = this.options;
    const first = this.next;
    return { range, first, wantsPuts, wantsDeletes, wantsPrevious, revisionsMax, changesMax };
  }
}

type Stored = EtcdRecord | undefined;

/** The events of the last single change, reused for the other watchers of that key. */
let last: { change: ChangeEvent; withPrevious: boolean; events: Event[] } | undefined;

export function eventsOf(changes: readonly ChangeEvent[], withPrevious: boolean): Event[] {
  const change = changes[0]!;
  const isAlone = changes.length === 1;
  if (isAlone && last?.change === change && last.withPrevious === withPrevious) return last.events;
  const events = changes.map((each) => eventOf(each, changes, withPrevious));
  if (isAlone) last = { change, withPrevious, events };
  return events;
}

export function eventOf(
  change: ChangeEvent,
  all: readonly ChangeEvent[],
  withPrevious: boolean,
): Event {
  const previous = withPrevious ? previousOf(change, all) : undefined;
  return watchEvent(change.key, change.revision, change.record as Stored, previous);
}

/** The record before the change's revision: a key may change twice in one transaction. */
function previousOf(change: ChangeEvent, changes: readonly ChangeEvent[]): Stored {
  if (change.previous?.modRevision !== change.revision) return change.previous as Stored;
  const first = changes.find(
    (other) => other.key === change.key && other.revision === change.revision,
  );
  const { previous } = first!;
  return previous?.modRevision === change.revision ? undefined : (previous as Stored);
}
