import type { Revision, Timer } from '@lockstep/model';
import type { ChangeEvent } from '@lockstep/state-machine';
import { undoneUntil } from '@lockstep/state-machine';
import type { Event } from '../gen/kv.ts';
import type { WatchCreateRequest, WatchRequest, WatchResponse } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { ETCD } from '../state/keyspace.ts';
import type { StreamCall } from '../wire/call.ts';
import type { ClientConnection } from '../wire/connection.ts';
import { ETCD_ERRORS, rpcErrorText, WATCH_REASONS } from '../wire/errors.ts';
import { NO_WATCH, WatchOutput } from './watch/output.ts';
import { HistoryReader } from './watch/reader.ts';
import { Watcher, watcherOptions } from './watch/watcher.ts';

/** The watchers of a closed stream leave the hub in slices of this many. */
const REMOVALS_PER_SLICE = 500;

const WATCHER_BYTES = 500;

const bytesOf = ({ options: { range } }: Watcher): number =>
  WATCHER_BYTES + range.from.length + (range.to?.length ?? 0);

export class WatchService {
  readonly #server: EtcdServer;

  constructor(server: EtcdServer) {
    this.#server = server;
  }

  watch(call: StreamCall<WatchRequest, WatchResponse>): void {
    new WatchStream(this.#server, call);
  }
}

/**
 * One stream and its watchers. It lives until the client cancels or disconnects, also after a
 * half-close. All responses share one queue, so a progress response cannot overtake an event.
 */
class WatchStream {
  readonly #server: EtcdServer;
  readonly #call: StreamCall<WatchRequest, WatchResponse>;
  readonly #watchers = new Map<bigint, Watcher>();
  /** Watchers whose start revision may still be in the future. */
  readonly #early = new Set<Watcher>();
  readonly #reader: HistoryReader;
  readonly #connection: ClientConnection;
  readonly #output: WatchOutput;
  #nextId = 0n;
  #progressTimer: Timer | undefined;

  constructor(server: EtcdServer, call: StreamCall<WatchRequest, WatchResponse>) {
    this.#server = server;
    this.#call = call;
    this.#connection = server.connectionOf(call);
    this.#reader = new HistoryReader(server, this.#connection.events, this);
    this.#output = new WatchOutput(server, call, () => this.#reader.wake());
    call.onRequest((request) => this.#request(request));
    call.onCancelled(() => this.#close());
  }

  get closed(): boolean {
    return this.#output.closed;
  }

  get congested(): boolean {
    return this.#output.congested;
  }

  changed(watcher: Watcher, revision: Revision, changes: readonly ChangeEvent[]): void {
    this.#output.changes(watcher, revision, changes);
  }

  events(watcher: Watcher, revision: Revision, events: Event[]): void {
    this.#output.events(watcher, revision, events);
  }

  behind(watcher: Watcher): void {
    this.#reader.add(watcher);
  }

  compacted(watcher: Watcher, compactRevision: Revision): void {
    this.#remove(watcher);
    this.#sendCompacted(watcher.id, compactRevision);
  }

  #sendCompacted(id: bigint, compactRevision: Revision): void {
    const header = this.#server.header(0);
    this.#output.notice(id, { header, canceled: true, compactRevision });
  }

  #request(request: WatchRequest): void {
    if (this.closed) return;
    if (request.createRequest !== undefined) this.#create(request.createRequest);
    else if (request.cancelRequest !== undefined) this.#cancel(request.cancelRequest.watchId);
    else if (request.progressRequest !== undefined) this.#answerProgress();
  }

  #create(request: WatchCreateRequest): void {
    const options = watcherOptions(request);
    if (options === undefined) {
      this.#refuse(WATCH_REASONS.emptyRange);
      return;
    }
    if (request.startRevision < 0) {
      this.#refuse(ETCD_ERRORS.COMPACTED.message);
      return;
    }
    const refusal = this.#server.identity.accessOf(this.#call).read(options.range);
    if (refusal !== undefined) {
      this.#refuse(rpcErrorText(refusal));
      return;
    }
    if (this.#watchers.has(request.watchId)) {
      if (request.watchId !== 0n) {
        this.#refuse(WATCH_REASONS.duplicateId);
        return;
      }
    }
    if (!this.#server.identity.mayWatch(this.#call)) {
      this.#refuse(rpcErrorText('TOO_MANY_REQUESTS'));
      return;
    }
    const id = request.watchId === 0n ? this.#freeId() : request.watchId;
    if (this.#endIfUndone(id, options.startRevision)) return;
    const present = this.#server.replica.state.revision;
    const watcher = new Watcher(id, options, present, this);
    this.#watchers.set(id, watcher);
    if (options.startRevision > present) this.#early.add(watcher);
    this.#connection.client.watches++;
    this.#connection.callBytes += bytesOf(watcher);
    if (watcher.live) this.#server.hub.add(watcher);
    else {
      this.#server.replica.attend();
      this.#reader.add(watcher);
    }
    if (options.progressNotify) this.#startProgressTimer();
    // Last, because sending it can let the next request in, such as one for progress.
    this.#output.notice(id, { created: true });
  }

  /** A client that resumes after an undone revision must list again, as after a compaction. */
  #endIfUndone(id: bigint, startRevision: Revision): boolean {
    const { state } = this.#server.replica;
    const continuesAt = undoneUntil(state, startRevision - 1) ?? 0;
    if (startRevision >= continuesAt) return false;
    this.#output.notice(id, { created: true });
    this.#sendCompacted(id, Math.max(continuesAt, state.compactedRevision(ETCD)));
    return true;
  }

  #freeId(): bigint {
    while (this.#watchers.has(this.#nextId)) this.#nextId += 1n;
    return this.#nextId++;
  }

  #refuse(cancelReason: string): void {
    this.#output.notice(NO_WATCH, { created: true, canceled: true, cancelReason });
  }

  /** An unknown id gets no answer, as in etcd. */
  #cancel(id: bigint): void {
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    this.#remove(watcher);
    this.#output.notice(id, { canceled: true });
  }

  /**
   * Reports that all watchers of the stream are up to date. If one is not, nothing is sent, and the
   * client asks again.
   */
  #answerProgress(): void {
    if (this.#watchers.size === 0 || !this.#reader.idle) return;
    const { revision } = this.#server.replica.state;
    for (const watcher of this.#early) {
      if (watcher.options.startRevision > revision) return;
      this.#early.delete(watcher);
    }
    this.#output.notice(NO_WATCH, {});
  }

  #startProgressTimer(): void {
    if (this.#progressTimer !== undefined) return;
    const { clock, random } = this.#server.ports;
    const interval = Math.max(100, this.#server.settings.watchProgressIntervalMs);
    // Up to 10% jitter keeps the streams of many clients from ticking together.
    const delay = interval * (1 + (random.u32() / 2 ** 32) * 0.1);
    this.#progressTimer = clock.setTimer(delay, () => {
      this.#progressTimer = undefined;
      if (this.closed) return;
      this.#tickProgress();
      this.#startProgressTimer();
    });
  }

  #tickProgress(): void {
    const { revision } = this.#server.replica.state;
    for (const watcher of this.#watchers.values()) {
      const { progressNotify, startRevision } = watcher.options;
      const due = progressNotify && watcher.live && !watcher.active && startRevision <= revision;
      if (due && !this.congested) this.#output.notice(watcher.id, {});
      watcher.active = false;
    }
  }

  #remove(watcher: Watcher): void {
    watcher.closed = true;
    if (this.#watchers.delete(watcher.id)) {
      this.#connection.client.watches--;
      this.#connection.callBytes -= bytesOf(watcher);
    }
    this.#early.delete(watcher);
    this.#server.hub.remove(watcher);
    this.#reader.remove(watcher);
  }

  #close(): void {
    this.#output.closed = true;
    this.#progressTimer?.cancel();
    let left = REMOVALS_PER_SLICE;
    for (const watcher of this.#watchers.values()) {
      if (left-- === 0) {
        // The flows of a closed connection run nothing.
        this.#server.ports.scheduler.post(() => this.#close());
        return;
      }
      this.#remove(watcher);
    }
  }
}
