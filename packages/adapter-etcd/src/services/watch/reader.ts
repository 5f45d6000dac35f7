import type { Revision, Sliced } from '@lockstep/model';
import type { Flow } from '@lockstep/replica';
import type { Event } from '../../gen/kv.ts';
import type { EtcdServer } from '../../local/server.ts';
import { ETCD } from '../../state/keyspace.ts';
import { readCompacted, readStretch, type Stretch, stretchEvents } from './catch-up.ts';
import { eventBytes } from './fragment.ts';
import type { Watcher } from './watcher.ts';

/** Distinct revisions in one catch-up response, as in etcd. */
const PAGE_REVISIONS_MAX = 1000;
/** Only a single revision makes a larger page: most gRPC clients refuse messages over 4 MiB. */
const PAGE_BYTES_MAX = 1024 * 1024;
/** Values read from history at once. */
const STRETCH_CHANGES_MAX = 64;

export interface CatchUpOutput {
  readonly congested: boolean;
  events(watcher: Watcher, revision: Revision, events: Event[]): void;
  /** Events of the watcher may have been compacted, which ends it. */
  compacted(watcher: Watcher, compactRevision: Revision): void;
  readonly closed: boolean;
}

/**
 * Catches up the watchers of one stream from history, one watcher and one page at a time, while the
 * client keeps reading. A watcher goes live in the step that reaches the present, so no event is
 * lost between its last page and its first live event.
 */
export class HistoryReader {
  readonly #server: EtcdServer;
  readonly #flow: Flow;
  readonly #output: CatchUpOutput;
  readonly #queue = new Set<Watcher>();
  #running = false;
  #pageOwner: Watcher | undefined;
  #page: Event[] = [];
  #pageBytes = 0;
  #pageRevisions = 0;

  constructor(server: EtcdServer, flow: Flow, output: CatchUpOutput) {
    this.#flow = flow;
    this.#server = server;
    this.#output = output;
  }

  /** True when no watcher is behind. */
  get idle(): boolean {
    return this.#queue.size === 0;
  }

  add(watcher: Watcher): void {
    this.#server.hub.park(watcher);
    this.#queue.add(watcher);
    this.wake();
  }

  remove(watcher: Watcher): void {
    this.#queue.delete(watcher);
  }

  /** Schedules the next step, unless the reader is running or no watcher is behind. */
  wake(): void {
    if (this.#running || this.idle) return;
    this.#running = true;
    // Not at once: a watcher falls behind while the hub delivers a transaction.
    this.#server.ports.scheduler.post(() => this.#again());
  }

  #step(): void {
    const watcher = this.#queue.values().next().value;
    if (watcher === undefined || this.#output.congested || this.#output.closed) {
      this.#running = false;
      return;
    }
    if (watcher !== this.#pageOwner) {
      this.#clearPage();
      this.#pageOwner = watcher;
    }
    const { replica } = this.#server;
    const request = watcher.stretch(PAGE_REVISIONS_MAX - this.#pageRevisions, STRETCH_CHANGES_MAX);
    if (watcher.next < replica.state.compactedRevision(ETCD)) {
      this.#passCompacted(watcher, readCompacted(replica, request));
    } else this.#load(watcher, readStretch(replica.state, request));
  }

  #passCompacted(watcher: Watcher, work: Sliced<Stretch | undefined>): void {
    const step = work.next();
    if (watcher.closed) this.#again();
    else if (!step.done)
      this.#flow.read('etcd history', 0, () => this.#passCompacted(watcher, work));
    else if (step.value === undefined) this.#endCompacted(watcher);
    else this.#load(watcher, step.value);
  }

  #load(watcher: Watcher, stretch: Stretch): void {
    if (stretch.missing.length === 0) {
      this.#append(watcher, stretch, []);
      return;
    }
    this.#server.replica.readHistory(stretch.missing, (error, records) => {
      if (error === undefined)
        this.#flow.read('etcd history', 0, () => this.#append(watcher, stretch, records));
      else if (error.code === 'COMPACTED') this.#again();
      else this.#running = false;
    });
  }

  #again(): void {
    this.#flow.read('etcd history', 0, () => this.#step());
  }

  #endCompacted(watcher: Watcher): void {
    this.#queue.delete(watcher);
    this.#output.compacted(watcher, this.#server.replica.state.compactedRevision(ETCD));
    this.#again();
  }

  #append(watcher: Watcher, stretch: Stretch, records: Parameters<typeof stretchEvents>[1]): void {
    if (watcher.closed || this.#output.closed) {
      this.#again();
      return;
    }
    for (const { events, bytes } of byRevision(stretchEvents(stretch, records))) {
      if (this.#pageBytes + bytes > PAGE_BYTES_MAX) this.#sendPage(watcher);
      for (const event of events) this.#page.push(event);
      this.#pageBytes += bytes;
      this.#pageRevisions += 1;
    }
    watcher.next = stretch.next;
    const { revision } = this.#server.replica.state;
    const caughtUp = watcher.next > revision;
    const full = this.#pageBytes >= PAGE_BYTES_MAX || this.#pageRevisions >= PAGE_REVISIONS_MAX;
    if (caughtUp || full) this.#sendPage(watcher);
    if (caughtUp) {
      this.#queue.delete(watcher);
      watcher.live = true;
      this.#server.hub.add(watcher);
    }
    this.#again();
  }

  #sendPage(watcher: Watcher): void {
    const events = this.#page;
    this.#clearPage();
    if (events.length === 0) return;
    watcher.active = true;
    this.#output.events(watcher, this.#server.replica.state.revision, events);
  }

  #clearPage(): void {
    this.#page = [];
    this.#pageBytes = 0;
    this.#pageRevisions = 0;
  }
}

/** A revision is never split across responses, so that a client can resume after any of them. */
function byRevision(all: readonly Event[]): { events: Event[]; bytes: number }[] {
  const revisions: { events: Event[]; bytes: number }[] = [];
  for (const event of all) {
    const last = revisions.at(-1);
    if (last !== undefined && last.events[0]!.kv!.modRevision === event.kv!.modRevision) {
      last.events.push(event);
      last.bytes += eventBytes(event);
    } else revisions.push({ events: [event], bytes: eventBytes(event) });
  }
  return revisions;
}
