import type { RangeRequest, RangeStreamResponse, ResponseHeader } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { type EtcdRecord, valueBytes } from '../state/keyspace.ts';
import { SortOrder, SortTarget } from '../state/operation.ts';
import type { Selection } from '../state/selection.ts';
import type { Output } from '../wire/call.ts';
import type { EtcdErrorName } from '../wire/errors.ts';
import { rangeResponse, withHistory } from './replies.ts';

/** Rows of the first part, which should come at once. */
const FIRST_ROWS = 10;
/** A part ends when its rows reach this. */
const PART_BYTES_MAX = 1024 * 1024;
/** Superseded versions of one part; what they weigh is not known before they are read. */
const PART_MISSING_MAX = 64;

/** Revisions, version, lease and field heads of a row. */
const ROW_OVERHEAD_BYTES = 32;

const rowBytes = (key: string, record: EtcdRecord | undefined): number =>
  ROW_OVERHEAD_BYTES + key.length + (record === undefined ? 0 : valueBytes(record.value).length);

/** What etcd streams: everything in the order of the keys, or sorted without saying which way. */
export function checkStream(request: RangeRequest): EtcdErrorName | undefined {
  const { sortOrder, sortTarget } = request;
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  const plain = sortOrder === SortOrder.Ascend && sortTarget === SortTarget.Key;
  if (sortOrder !== SortOrder.None && !plain) return 'STREAM_SORTED';
  const bounds = minModRevision || maxModRevision || minCreateRevision || maxCreateRevision;
  return bounds === 0 ? undefined : 'STREAM_FILTERED';
}

/**
 * The answer to a Range in parts, each sent when the one before has left: what waits for a slow
 * client are references to records. All parts show the store as it was at the first; together they
 * are the answer that Range gives, whose header, count and `more` come with the last.
 */
export class RangeStream {
  readonly #server: EtcdServer;
  readonly #call: Output<RangeStreamResponse>;
  readonly #header: ResponseHeader;
  readonly #selection: Selection;
  #sent = 0;
  #read = 0;
  #rowsMax = FIRST_ROWS;

  constructor(server: EtcdServer, selection: Selection, call: Output<RangeStreamResponse>) {
    this.#server = server;
    this.#call = call;
    this.#header = server.header();
    this.#selection = selection;
    const { limit } = selection.operation;
    if (limit > 0 && selection.rows.length > limit) {
      selection.rows.length = limit;
      selection.more = true;
    }
    this.#next();
  }

  #next(): void {
    if (this.#call.cancelled) return;
    const part = this.#part();
    withHistory(
      this.#server,
      [part],
      (error) => this.#call.end(error),
      () => this.#send(part),
    );
  }

  /** Rows from history may turn out too large for one message; then the part goes in several. */
  #send(part: Selection): void {
    let count = 0;
    for (let bytes = 0; count < part.rows.length && bytes < PART_BYTES_MAX; count++) {
      const { key, record } = part.rows[count]!;
      bytes += rowBytes(key, record);
    }
    if (count < part.rows.length) {
      const head = { ...part, rows: part.rows.slice(0, count), count: 0, more: false };
      const rest = { ...part, rows: part.rows.slice(count) };
      this.#call.send({ rangeResponse: rangeResponse(undefined, head) }, () => this.#send(rest));
      return;
    }
    const last = this.#sent === this.#selection.rows.length;
    const response = rangeResponse(last ? this.#header : undefined, part);
    this.#call.send({ rangeResponse: response }, last ? undefined : () => this.#next());
    if (last) this.#call.end();
  }

  /** The next rows as a selection of their own. */
  #part(): Selection {
    const { operation, rows, missing, count, more } = this.#selection;
    const first = this.#sent;
    const firstMissing = this.#read;
    let bytes = 0;
    while (
      this.#sent < rows.length &&
      this.#sent - first < this.#rowsMax &&
      this.#read - firstMissing < PART_MISSING_MAX &&
      bytes < PART_BYTES_MAX
    ) {
      const { key, record } = rows[this.#sent]!;
      if (record === undefined) this.#read += 1;
      bytes += rowBytes(key, record);
      this.#sent += 1;
    }
    this.#rowsMax *= 10;
    const last = this.#sent === rows.length;
    return {
      operation: { ...operation, limit: 0 },
      rows: rows.slice(first, this.#sent),
      missing: missing.slice(firstMissing, this.#read),
      count: last ? count : 0,
      more: last && more,
      revision: this.#selection.revision,
    };
  }
}
