import { LIMITS, type Revision, type Sliced } from '@lockstep/model';
import type { Flow } from '@lockstep/replica';
import type { ChangeEvent } from '@lockstep/state-machine';
import type { Event } from '../../gen/kv.ts';
import { type WatchRequest, WatchResponse } from '../../gen/rpc.ts';
import type { EtcdServer } from '../../local/server.ts';
import { type EtcdRecord, valueLength } from '../../state/keyspace.ts';
import { rpcError, type StreamCall } from '../../wire/call.ts';
import { encodeLongReply, STEP_ITEMS } from '../long-reply.ts';
import { eventBytes, fragments } from './fragment.ts';
import { eventOf, eventsOf, type Watcher } from './watcher.ts';

/** The id of a response that belongs to no watcher, or to all watchers of a stream. */
export const NO_WATCH = -1n;
/** The memory of a response or change that waits for the flow, besides its values. */
const OVERHEAD_BYTES = 128;
/** A stream's requests are not read while this many of their responses wait for the flow. */
const NOTICES_MAX = 1000;

/** The last response with one event, reused for the other watchers of that key. */
let last: WatchResponse | undefined;

const storedBytes = (record: unknown): number =>
  record === undefined ? 0 : valueLength(record as EtcdRecord);

/**
 * The responses of one watch stream. They are encoded in order in the watching connection's flow,
 * so a client with many watches pays for them, and the writer does not.
 */
export class WatchOutput {
  closed = false;
  readonly #server: EtcdServer;
  readonly #call: StreamCall<WatchRequest, WatchResponse>;
  readonly #flow: Flow;
  readonly #isCutOff: () => boolean;
  readonly #relieved: () => void;
  /** Responses that wait for the flow or for the client. */
  #unsentBytes = 0;
  #notices = 0;

  /** `relieved` runs whenever a response has left and there is room for more. */
  constructor(
    server: EtcdServer,
    call: StreamCall<WatchRequest, WatchResponse>,
    relieved: () => void,
  ) {
    this.#server = server;
    this.#call = call;
    this.#flow = server.connectionOf(call).events;
    this.#isCutOff = server.identity.cutOffTest(call);
    this.#relieved = relieved;
  }

  get congested(): boolean {
    return this.#unsentBytes > LIMITS.connectionBytesUnsentMax;
  }

  /** A response without events. Its header has the revision of now. */
  notice(watchId: bigint, fields: Partial<WatchResponse>): void {
    const response = this.#response(watchId, fields);
    if (++this.#notices === NOTICES_MAX) this.#call.pause();
    this.#flow.run(() => {
      this.#send(response);
      if (--this.#notices === 0) this.#call.resume();
    });
  }

  /** The changes of one transaction, as they are applied. */
  changes(watcher: Watcher, revision: Revision, changes: readonly ChangeEvent[]): void {
    const { wantsPrevious, fragment } = watcher.options;
    let bytes = 0;
    for (const { key, record, previous } of changes) {
      bytes += OVERHEAD_BYTES + key.length + storedBytes(record);
      if (wantsPrevious) bytes += storedBytes(previous);
    }
    if (fragment || changes.length > STEP_ITEMS) {
      this.#queue(bytes, this.#sendChanges(watcher, revision, changes));
      return;
    }
    this.#unsentBytes += bytes;
    this.#flow.read('etcd events', bytes, () => {
      this.#unsentBytes -= bytes;
      if (this.closed) return;
      const events = eventsOf(changes, wantsPrevious);
      // The first watcher of every stream has the same id, so streams can share a response.
      let response = last;
      if (response?.events !== events || response.watchId !== watcher.id) {
        response = this.#response(watcher.id, { header: this.#server.header(revision), events });
        if (events.length === 1) last = response;
      }
      this.#send(response);
    });
  }

  /** Events of one or more whole revisions, from history. */
  events(watcher: Watcher, revision: Revision, events: Event[]): void {
    const bytes = events.reduce((sum, event) => sum + eventBytes(event), 0);
    this.#queue(bytes, this.#sendEvents(watcher, revision, events));
  }

  #queue(bytes: number, work: Sliced<void>): void {
    this.#unsentBytes += bytes;
    const done = (): void => {
      this.#unsentBytes -= bytes;
    };
    this.#flow.slice(work, done, () => this.closed);
  }

  *#sendChanges(watcher: Watcher, revision: Revision, all: readonly ChangeEvent[]): Sliced<void> {
    const events: Event[] = [];
    for (const change of all) {
      const count = events.push(eventOf(change, all, watcher.options.wantsPrevious));
      if (count % STEP_ITEMS === 0) yield;
    }
    yield* this.#sendEvents(watcher, revision, events);
  }

  *#sendEvents(watcher: Watcher, revision: Revision, events: Event[]): Sliced<void> {
    const header = this.#server.header(revision);
    // Fragments have the size limit of a request's frame: the request limit plus 512 KiB.
    const bytesMax = this.#server.settings.requestBytesMax + 512 * 1024;
    const parts = watcher.options.fragment ? fragments(events, bytesMax) : [events];
    for (const [at, part] of parts.entries()) {
      const head = this.#response(watcher.id, { header, fragment: at < parts.length - 1 });
      const same = (event: Event): Event => event;
      this.#send(yield* encodeLongReply(WatchResponse, head, 'events', part, same, eventBytes));
    }
  }

  #send(response: WatchResponse): void {
    if (this.closed) return;
    if (this.#isCutOff()) {
      this.#call.end(rpcError('USER_EMPTY'));
      return;
    }
    let sentBytes = 0;
    sentBytes = this.#call.send(response, () => {
      this.#unsentBytes -= sentBytes;
      if (this.#unsentBytes <= LIMITS.connectionBytesUnsentMax / 2) this.#relieved();
    });
    this.#unsentBytes += sentBytes;
  }

  #response(watchId: bigint, fields: Partial<WatchResponse>): WatchResponse {
    return {
      header: fields.header ?? this.#server.header(),
      watchId,
      created: fields.created ?? false,
      canceled: fields.canceled ?? false,
      compactRevision: fields.compactRevision ?? 0,
      cancelReason: fields.cancelReason ?? '',
      fragment: fields.fragment ?? false,
      events: fields.events ?? [],
    };
  }
}
