import type { ServerResponse } from 'node:http';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { type ByteString, LIMITS, type Revision } from '@lockstep/model';
import type { KeyStore, Replica } from '@lockstep/replica';
import { keyText } from '@lockstep/replica';
import type { AppliedTransaction, ChangeEvent, HistoryReference } from '@lockstep/state-machine';
import type { KeyEvent } from '../api.ts';
import { failureOf } from '../route.ts';
import { drained } from '../send.ts';
import { checkRevision, readVersions, recordOf } from './key-records.ts';

/** History is scanned in batches of about this many changes, and read in smaller ones. */
const SCANNED_PER_ITERATION = 4096;
const READ_AT_ONCE = 16;

/** Streams key changes as JSON lines until the client disconnects or falls behind. */
export class KeyWatch {
  readonly #replica: Replica;
  readonly #store: KeyStore;
  readonly #matches: (key: ByteString, event?: ChangeEvent) => boolean;
  readonly #response: ServerResponse;
  #unsubscribe = (): void => {};

  constructor(
    replica: Replica,
    store: KeyStore,
    matches: (key: ByteString, event?: ChangeEvent) => boolean,
    response: ServerResponse,
  ) {
    this.#replica = replica;
    this.#store = store;
    this.#matches = matches;
    this.#response = response;
  }

  async run(since: Revision | undefined): Promise<void> {
    const { state } = this.#replica;
    if (since !== undefined) checkRevision(state, this.#store, since);
    let sent = since ?? state.revision;
    this.#response.writeHead(200, { 'content-type': 'application/x-ndjson' });
    this.#send({ type: 'start', revision: sent });
    try {
      while (sent < this.#replica.state.revision && this.#isOpen) sent = await this.#replay(sent);
    } catch (error) {
      this.#end({ type: 'error', ...failureOf(error)[1] });
    }
    if (!this.#isOpen) return;
    this.#unsubscribe = this.#replica.subscribe({
      transaction: (transaction) => this.#forward(transaction),
      skipped: () => this.#fail('this member caught up from a snapshot and missed changes'),
    });
    this.#response.once('close', this.#unsubscribe);
  }

  get #isOpen(): boolean {
    return !this.#response.destroyed && !this.#response.writableEnded;
  }

  /** Sends some whole revisions after `after`, and returns the last. */
  async #replay(after: Revision): Promise<Revision> {
    const { state } = this.#replica;
    checkRevision(state, this.#store, after);
    const versions: HistoryReference[] = [];
    let last = state.revision;
    let scanned = 0;
    state.changesBetween(this.#store.keyspace, after + 1, last, (version) => {
      if (version.revision > last) return false;
      if (++scanned === SCANNED_PER_ITERATION) last = version.revision;
      if (this.#matches(version.key)) versions.push(version);
      return true;
    });
    for (let at = 0; at < versions.length && this.#isOpen; at += READ_AT_ONCE) {
      const some = versions.slice(at, at + READ_AT_ONCE);
      const live = some.filter((version) => version.live);
      const contents = await readVersions(this.#replica, this.#store, live);
      for (const { key, revision, live } of some) {
        if (!live) this.#send({ type: 'delete', revision, key: keyText(key) });
        else this.#send({ type: 'put', revision, record: recordOf(state, key, contents.shift()!) });
      }
      if (this.#response.writableNeedDrain) await drained(this.#response);
    }
    await nextIteration();
    return last;
  }

  #forward({ events }: AppliedTransaction): void {
    const { state } = this.#replica;
    const store = this.#store;
    for (const event of events) {
      if (event.kind !== 'change' && event.kind !== 'clear') continue;
      if (event.keyspace !== store.keyspace || !this.#isOpen) continue;
      const { revision } = event;
      if (event.kind === 'clear') {
        this.#send({ type: 'clear', revision });
        continue;
      }
      const key = store.changedKey ? store.changedKey(event) : event.key;
      if (key === undefined || !this.#matches(key, event)) continue;
      const content = event.record && (store.contentOf?.(event.record) ?? store.read(state, key));
      if (content === undefined) this.#send({ type: 'delete', revision, key: keyText(key) });
      else this.#send({ type: 'put', revision, record: recordOf(state, key, content, state.time) });
      if (this.#response.writableLength > LIMITS.subscriberBytesUnsentMax) {
        this.#fail('the watcher read too slowly and missed changes');
      }
    }
  }

  #fail(error: string): void {
    this.#end({ type: 'error', error, hint: 'read the keys again, then watch again' });
  }

  #end(event: KeyEvent): void {
    this.#send(event);
    this.#unsubscribe();
    this.#response.end();
    // Destroys the connection if the client stops reading.
    if (this.#response.writableLength > 0) void drained(this.#response);
  }

  #send(event: KeyEvent): void {
    if (this.#isOpen) this.#response.write(`${JSON.stringify(event)}\n`);
  }
}
