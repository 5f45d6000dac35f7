import type { ByteString, Incarnation, Scheduler } from '@lockstep/model';
import type { ReadIndexWaiter } from '@lockstep/replica';
import { describeClient } from '../commands/client.ts';
import type { ServerContext } from '../local/client-session.ts';
import {
  type Announcement,
  countRow,
  encodeAnnouncements,
  Row,
  type SubscriptionKind,
  subscriberGraceMs,
} from '../state/subscription-table.ts';

/** Limits of one announcement command. */
const ROWS_MAX = 1000;
const BYTES_MAX = 256 * 1024;

/**
 * Announces this member's subscriptions to the others. One log command is in flight at a time, with
 * the changes since the previous one.
 */
export class SubscriptionAnnouncer {
  readonly #server: ServerContext;
  readonly #scheduler: Scheduler;
  /** Rows to announce, oldest first, each with a getter for its current value. */
  #changed = new Map<ByteString, () => ByteString>();
  /** Rows that ever entered `#changed`, and how many of them have been applied. */
  #added = 0;
  #applied = 0;
  /** Each waits until `#applied` has reached `upTo`. */
  #waiting: { readonly upTo: number; readonly done: (isKnown: boolean) => void }[] = [];
  /** A command is scheduled or in flight. */
  #isBusy = false;
  /** The incarnation that has begun to announce. */
  #incarnation: Incarnation | undefined;
  /** When there was last no subscriber. A later one gets the whole grace period. */
  #emptyMs = 0;
  #closed = false;

  constructor(server: ServerContext, scheduler: Scheduler) {
    this.#server = server;
    this.#scheduler = scheduler;
  }

  changedCount(kind: SubscriptionKind, name: ByteString, database = 0): void {
    const channels = this.#server.pubsub.of(database);
    this.#add(countRow(kind, name, database), () => String(channels.countHere(kind, name) || ''));
  }

  changedClient(id: number): void {
    this.#add(Row.client + id, () => {
      const session = this.#server.sessions.get(id);
      return session?.subscribed === true ? describeClient(session) : '';
    });
  }

  /** Asks the member that has this connection to close it. */
  kill(id: number): void {
    this.#add(Row.kill + id, () => '');
  }

  /** Calls back with true once every member can see the changes so far, or false on failure. */
  whenKnown(done: (isKnown: boolean) => void): void {
    if (this.#applied === this.#added) done(true);
    else {
      this.#waiting.push({ upTo: this.#added, done });
      this.#sendSoon();
    }
  }

  /** Calls back once this member sees every subscription that was confirmed anywhere. */
  whenCurrent(waiter: ReadIndexWaiter): void {
    this.#server.replica.readIndex(waiter);
  }

  /** Called several times a second. */
  tick(nowMs: number): void {
    const { pubsub, replica, quorum } = this.#server;
    const { isEmpty } = pubsub;
    if (isEmpty) this.#emptyMs = nowMs;
    if (!isEmpty) this.#begin();
    this.#sendSoon();
    if (Math.min(quorum.loss.ms, nowMs - this.#emptyMs) <= subscriberGraceMs(replica.state)) return;
    // The others will soon stop counting our subscribers, so close them. Sentinel subscribers stay:
    // they are waiting for the failover message.
    for (const one of pubsub.subscribers()) if (one.mode !== 'sentinel') one.destroy();
  }

  close(): void {
    this.#closed = true;
  }

  #add(row: ByteString, value: () => ByteString): void {
    this.#begin();
    if (this.#changed.has(row)) return;
    this.#changed.set(row, value);
    this.#added++;
    this.#sendSoon();
  }

  /** An incarnation first announces all subscriptions, including those of the one before. */
  #begin(): void {
    const { pubsub, replica, sessions } = this.#server;
    if (this.#incarnation === replica.incarnation) return;
    this.#incarnation = replica.incarnation;
    for (const [kind, name] of pubsub.namesHere()) this.changedCount(kind, name);
    for (const { id, subscribed } of sessions.values()) if (subscribed) this.changedClient(id);
    this.#add(Row.complete, () => '1');
  }

  #sendSoon(): void {
    if (this.#isBusy || this.#changed.size === 0 || this.#closed) return;
    this.#isBusy = true;
    this.#scheduler.post(() => this.#send());
  }

  #send(): void {
    const taken = new Map<ByteString, () => ByteString>();
    const rows: Announcement[] = [];
    let bytes = 0;
    for (const [row, present] of this.#changed) {
      if (rows.length === ROWS_MAX || bytes > BYTES_MAX) break;
      const value = present();
      rows.push([row, value]);
      bytes += row.length + value.length;
      taken.set(row, present);
      this.#changed.delete(row);
    }
    this.#server.replica.submit(encodeAnnouncements(rows), {
      applied: ({ kind }) => (kind === 'done' ? this.#confirm(rows.length) : this.#fail(taken)),
      failed: () => this.#fail(taken),
    });
  }

  #confirm(rows: number): void {
    this.#applied += rows;
    this.#isBusy = false;
    const due = this.#waiting.filter(({ upTo }) => upTo <= this.#applied);
    this.#waiting = this.#waiting.slice(due.length);
    for (const { done } of due) done(true);
    this.#sendSoon();
  }

  /** Rows hold whole values, so sending one twice does no harm. The next tick tries again. */
  #fail(taken: ReadonlyMap<ByteString, () => ByteString>): void {
    const kept = [...taken, ...this.#changed].filter(([row]) => row[0] !== Row.kill);
    this.#changed = new Map(kept);
    this.#applied = this.#added - this.#changed.size;
    for (const { done } of this.#waiting.splice(0)) done(false);
    this.#isBusy = false;
  }
}
