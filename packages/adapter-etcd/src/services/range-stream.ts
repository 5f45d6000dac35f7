import type { RangeRequest, RangeStreamResponse, ResponseHeader } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { SortOrder, SortTarget } from '../state/operation.ts';
import { isUnread, type Row, type Selection } from '../state/selection.ts';
import type { Output, RpcError } from '../wire/call.ts';
import type { EtcdErrorName } from '../wire/errors.ts';
import { rowBytes } from './long-reply.ts';
import { withRecords } from './old-versions.ts';
import { rangeResponse } from './replies.ts';

/** The first part is small, so that it arrives quickly. */
const FIRST_ROWS = 10;
/** A part ends when its rows reach this. */
const PART_BYTES_MAX = 1024 * 1024;
/** Superseded versions per part. Their size is unknown until they are read. */
const PART_UNREAD_MAX = 64;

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
  #rowsMax = FIRST_ROWS;

  constructor(server: EtcdServer, selection: Selection, call: Output<RangeStreamResponse>) {
    this.#server = server;
    this.#call = call;
    this.#header = server.header(selection.revision);
    this.#selection = selection;
    this.#next();
  }

  #next(): void {
    const call = this.#call;
    if (call.cancelled) return;
    const failed = (error: RpcError): void => call.end(error);
    // Old values may be large, so the part is measured again once they are read.
    const rows = this.#fitting(this.#rowsMax);
    withRecords(this.#server, call, rows, failed, () => this.#send(this.#fitting(rows.length)));
  }

  #send(rows: Row[]): void {
    const call = this.#call;
    const selection = this.#selection;
    this.#sent += rows.length;
    this.#rowsMax = Math.min(10 * this.#rowsMax, PART_ROWS_MAX);
    if (this.#sent === selection.rows.length) {
      call.send({ rangeResponse: rangeResponse(this.#header, { ...selection, rows }) });
      call.end();
      return;
    }
    const part = rangeResponse(undefined, { ...selection, rows, count: 0, more: false });
    // Otherwise the stream would keep every old value that it has read.
    for (const row of rows) row.record = undefined;
    const flow = this.#server.connectionOf(call).longWork;
    call.send({ rangeResponse: part }, () => flow.read('etcd slice', 0, () => this.#next()));
  }

  /** The next rows that fit into one part. */
  #fitting(rowsMax: number): Row[] {
    const part: Row[] = [];
    let [bytes, unread] = [0, 0];
    for (const row of this.#selection.rows.slice(this.#sent, this.#sent + rowsMax)) {
      if (bytes >= PART_BYTES_MAX || unread === PART_UNREAD_MAX) break;
      part.push(row);
      bytes += rowBytes(row);
      if (isUnread(row)) unread++;
    }
    return part;
  }
}
