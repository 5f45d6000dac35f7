import { LIMITS, type Revision, type Timer } from '@lockstep/model';
import type { Event } from '../gen/kv.ts';
import type { WatchCreateRequest, WatchRequest, WatchResponse } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import type { StreamCall } from '../wire/call.ts';
import { ETCD_ERRORS, rpcErrorText, WATCH_REASONS } from '../wire/errors.ts';
import { fragments } from './watch/fragment.ts';
import { HistoryReader } from './watch/reader.ts';
import { Watcher, watcherOptions } from './watch/watcher.ts';

/** The id of a response that belongs to no watcher, or to all watchers of a stream. */
const NO_WATCH = -1n;

/** The last response with one event, reused for the other watchers of that key. */
let last: WatchResponse | undefined;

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
  closed = false;
  #unsentBytes = 0;
  #nextId = 0n;
  #progressTimer: Timer | undefined;

  constructor(server: EtcdServer, call: StreamCall<WatchRequest, WatchResponse>) {
    this.#server = server;
    this.#call = call;
    this.#reader = new HistoryReader(server, this);
    call.onRequest((request) => this.#request(request));
    call.onCancelled(() => this.#close());
  }

  get congested(): boolean {
    return this.#unsentBytes > LIMITS.connectionBytesUnsentMax;
  }

  #send(response: WatchResponse): void {
    if (this.closed) return;
    let sentBytes = 0;
    sentBytes = this.#call.send(response, () => {
      this.#unsentBytes -= sentBytes;
      if (this.#unsentBytes <= LIMITS.connectionBytesUnsentMax / 2) this.#reader.wake();
    });
    this.#unsentBytes += sentBytes;
  }

  #response(watchId: bigint, fields: Partial<WatchResponse>): WatchResponse {
    return {
      header: this.#server.header(),
      watchId,
      created: false,
      canceled: false,
      compactRevision: 0,
      cancelReason: '',
      fragment: false,
      events: [],
      ...fields,
    };
  }

  events(watcher: Watcher, revision: Revision, events: Event[]): void {
    if (!watcher.options.fragment) {
      // The first watcher of every stream has the same id, so streams can share a response.
      let response = last;
      if (response?.events !== events || response.watchId !== watcher.id) {
        response = this.#response(watcher.id, { header: this.#server.header(revision), events });
        if (events.length === 1) last = response;
      }
      this.#send(response);
      return;
    }
    const header = this.#server.header(revision);
    // Fragments have the size limit of a request's frame: the request limit plus 512 KiB.
    const parts = fragments(events, this.#server.settings.requestBytesMax + 512 * 1024);
    parts.forEach((part, at) => {
      const fragment = at < parts.length - 1;
      this.#send(this.#response(watcher.id, { header, events: part, fragment }));
    });
  }

  behind(watcher: Watcher): void {
    this.#reader.add(watcher);
  }

  compacted(watcher: Watcher, compactRevision: Revision): void {
    this.#remove(watcher);
    const header = this.#server.header(0);
    this.#send(this.#response(watcher.id, { header, canceled: true, compactRevision }));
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
    const id = request.watchId === 0n ? this.#freeId() : request.watchId;
    const present = this.#server.replica.state.revision;
    const watcher = new Watcher(id, options, present, this);
    this.#watchers.set(id, watcher);
    if (options.startRevision > present) this.#early.add(watcher);
    this.#server.hub.add(watcher);
    this.#send(this.#response(id, { created: true }));
    if (!watcher.live) this.#reader.add(watcher);
    if (options.progressNotify) this.#startProgressTimer();
  }

  #freeId(): bigint {
    while (this.#watchers.has(this.#nextId)) this.#nextId += 1n;
    return this.#nextId++;
  }

  #refuse(cancelReason: string): void {
    this.#send(this.#response(NO_WATCH, { created: true, canceled: true, cancelReason }));
  }

  /** An unknown id gets no answer, as in etcd. */
  #cancel(id: bigint): void {
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    this.#remove(watcher);
    this.#send(this.#response(id, { canceled: true }));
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
    this.#send(this.#response(NO_WATCH, {}));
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
      if (due && !this.congested) this.#send(this.#response(watcher.id, {}));
      watcher.active = false;
    }
  }

  #remove(watcher: Watcher): void {
    watcher.closed = true;
    this.#watchers.delete(watcher.id);
    this.#early.delete(watcher);
    this.#server.hub.remove(watcher);
    this.#reader.remove(watcher);
  }

  #close(): void {
    this.closed = true;
    for (const watcher of [...this.#watchers.values()]) this.#remove(watcher);
    this.#progressTimer?.cancel();
  }
}
