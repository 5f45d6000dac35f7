import type { RangeRequest, RangeStreamResponse, ResponseHeader } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { SortOrder, SortTarget } from '../state/operation.ts';
import type { Selection } from '../state/selection.ts';
import type { Output } from '../wire/call.ts';
import type { EtcdErrorName } from '../wire/errors.ts';
import { rowBytes } from './long-reply.ts';
import { rangeResponse, withHistory } from './replies.ts';

/** The first part is small, so that it arrives quickly. */
const FIRST_ROWS = 10;
/** A part ends when its rows reach this. */
const PART_BYTES_MAX = 1024 * 1024;
/** Superseded versions per part. Their size is unknown until they are read. */
const PART_MISSING_MAX = 64;

/** Rows that are encoded in one step. */
const PART_ROWS_MAX = 1000;

/** Like etcd, refuses explicit sort orders other than ascending keys, and revision filters. */
export function checkStream(request: RangeRequest): EtcdErrorName | undefined {
  const { sortOrder, sortTarget } = request;
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  const plain = sortOrder === SortOrder.Ascend && sortTarget === SortTarget.Key;
  if (sortOrder !== SortOrder.None && !plain) return 'STREAM_SORTED';
  const bounds = minModRevision || maxModRevision || minCreateRevision || maxCreateRevision;
  return bounds === 0 ? undefined : 'STREAM_FILTERED';
}

/**
 * Streams a Range response in parts. Each is encoded when the previous one has been sent, so a slow
 * client holds only references to records. All parts show the same revision. The last part carries
 * the header, `count` and `more`.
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
    this.#header = server.header(selection.revision);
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
      this.#call,
      [part],
      (error) => this.#call.end(error),
      () => this.#send(part),
    );
  }

  /** Rows from history may be too large for one message. The part is then split. */
  #send(part: Selection): void {
    const flow = this.#server.connectionOf(this.#call).longWork;
    let count = 0;
    for (let bytes = 0; count < part.rows.length && bytes < PART_BYTES_MAX; count++) {
      bytes += rowBytes(part.rows[count]!);
    }
    if (count < part.rows.length) {
      const head = { ...part, rows: part.rows.slice(0, count), count: 0, more: false };
      const rest = { ...part, rows: part.rows.slice(count) };
      this.#call.send({ rangeResponse: rangeResponse(undefined, head) }, () =>
        flow.read('etcd slice', 0, () => this.#send(rest)),
      );
      return;
    }
    const last = this.#sent === this.#selection.rows.length;
    const response = rangeResponse(last ? this.#header : undefined, part);
    this.#call.send(
      { rangeResponse: response },
      last ? undefined : () => flow.read('etcd slice', 0, () => this.#next()),
    );
    if (last) this.#call.end();
  }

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
      const row = rows[this.#sent]!;
      if (row.record === undefined) this.#read += 1;
      bytes += rowBytes(row);
      this.#sent += 1;
    }
    this.#rowsMax = Math.min(10 * this.#rowsMax, PART_ROWS_MAX);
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
