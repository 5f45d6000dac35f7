import { clock } from '../async/clock.ts';
import type { Connection } from '../connection/connection.ts';
import { refusalOf, status } from '../connection/failure.ts';
import {
  FILTER_PUTS,
  type KeyRange,
  WATCH,
  type WatchEvent,
  type WatchRequest,
  type WatchResponse,
} from '../etcd.ts';
import { FailoverStream } from './failover-stream.ts';
import type { Renewals } from './renewals.ts';

const CHECK_INTERVAL_MS = 2000;
/** The watch id of a reply that is about all watches of the stream. */
const ALL_WATCHES = -1;
/** Thousands at once would keep this client's other requests waiting until they time out. */
const CREATING_MAX = 64;

export interface WatchOptions {
  readonly range: KeyRange;
  /** Changes after this revision are reported. */
  readonly after: number;
  readonly deletesOnly?: boolean;
  /** The events of one or more whole revisions. */
  onEvents(events: readonly WatchEvent[]): void;
  /** The watch has ended: refused with `error`, or else its history was compacted. */
  onEnd(error?: Error): void;
}

export interface Watch {
  readonly isConnected: boolean;
  cancel(): void;
}

interface Entry {
  readonly options: WatchOptions;
  seen: number;
  isCreated: boolean;
}

/** All watches of a client, on one stream. After a failover each resumes where it was. */
export class Watches {
  readonly #connection: Connection;
  readonly #renewals: Renewals;
  readonly #stream: FailoverStream<WatchRequest, WatchResponse>;
  readonly #entries = new Map<number, Entry>();
  /** Ids in the order of their create requests, because a refusal does not name its watch. */
  #creating = new Set<number>();
  /** The ids whose create requests are still to be sent on this stream. */
  #unsent = new Set<number>();
  #lastId = 0;
  #checks: NodeJS.Timeout | undefined;
  #isProbing = false;
  /** The renewals' revision at the last request for progress. */
  #askedAt = 0;

  constructor(connection: Connection, renewals: Renewals) {
    this.#connection = connection;
    this.#renewals = renewals;
    this.#stream = new FailoverStream(connection, WATCH, () => this.#opened());
  }

  add(options: WatchOptions): Watch {
    const watchId = ++this.#lastId;
    const entry = { options, seen: options.after, isCreated: false };
    const stream = this.#stream;
    this.#entries.set(watchId, entry);
    this.#checks ??= clock.setInterval(() => this.#check(), CHECK_INTERVAL_MS);
    stream.start();
    this.#unsent.add(watchId);
    this.#createMore();
    return {
      get isConnected() {
        return entry.isCreated && stream.isOpen;
      },
      cancel: () => {
        const wasSent = !this.#unsent.delete(watchId);
        if (this.#entries.delete(watchId) && wasSent) stream.write({ cancel: { watchId } });
      },
    };
  }

  stop(): void {
    clock.clearInterval(this.#checks);
    this.#checks = undefined;
    this.#stream.stop();
  }

  #createMore(): void {
    for (const watchId of this.#unsent) {
      if (!this.#stream.isOpen || this.#creating.size >= CREATING_MAX) return;
      const { options, seen } = this.#entries.get(watchId)!;
      const filters = options.deletesOnly ? [FILTER_PUTS] : [];
      this.#unsent.delete(watchId);
      this.#creating.add(watchId);
      this.#stream.write({
        create: { ...options.range, startRevision: seen + 1, filters, watchId },
      });
    }
  }

  #opened(): (reply: WatchResponse) => void {
    const creating = new Set<number>();
    this.#creating = creating;
    this.#unsent = new Set(this.#entries.keys());
    for (const entry of this.#entries.values()) entry.isCreated = false;
    this.#createMore();
    // Replies on an earlier stream are dropped: the current one repeats them.
    return (reply) => creating === this.#creating && this.#receive(reply);
  }

  #receive(reply: WatchResponse): void {
    let { watchId } = reply;
    if (reply.created) {
      [watchId = 0] = this.#creating;
      this.#creating.delete(watchId);
      this.#createMore();
    } else if (watchId === ALL_WATCHES) {
      for (const entry of this.#entries.values()) {
        if (entry.isCreated) entry.seen = Math.max(entry.seen, reply.header.revision);
      }
    }
    const entry = this.#entries.get(watchId);
    if (entry === undefined) return;
    entry.isCreated = !reply.canceled;
    if (reply.canceled) {
      const failure = { code: status.UNAUTHENTICATED, details: reply.cancelReason };
      if (this.#connection.canLogInAgain(failure)) {
        this.#stream.fail(failure);
        return;
      }
      this.#entries.delete(watchId);
      this.#unsent.delete(watchId);
      entry.options.onEnd(reply.compactRevision > 0 ? undefined : refusalOf(failure));
    } else if (reply.events.length > 0) {
      entry.seen = reply.events.at(-1)!.kv.modRevision;
      entry.options.onEvents(reply.events);
    }
  }

  #check(): void {
    if (this.#entries.size === 0) {
      this.stop();
      return;
    }
    // The reply advances idle watches, which then resume without a scan of old history.
    const { leaseInUse, revision } = this.#renewals;
    if (leaseInUse === undefined || revision !== this.#askedAt)
      this.#stream.write({ progress: {} });
    this.#askedAt = revision;
    if (this.#isProbing || clock.now() - this.#connection.answeredAt < CHECK_INTERVAL_MS / 2) {
      return;
    }
    // A dead member looks like an idle watch. A failed request also fails this stream over.
    if (leaseInUse !== undefined) {
      this.#renewals.renew(leaseInUse);
      return;
    }
    this.#isProbing = true;
    const done = (): void => {
      this.#isProbing = false;
    };
    this.#connection.probe().then(done, done);
  }
}
