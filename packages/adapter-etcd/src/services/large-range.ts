import { RangeResponse, type ResponseHeader } from '../gen/rpc.ts';
import type { Selection } from '../state/selection.ts';
import { encodeMessage, SlicedMessage } from '../wire/rpc.ts';
import { rangeResponse } from './replies.ts';

/** Rows per slice. Encoding them takes a few milliseconds. */
const SLICE_ROWS = 2000;

export const isLarge = ({ rows }: Selection): boolean => rows.length > SLICE_ROWS;

/**
 * A large Range response, encoded in slices so that other work can run in between. Records are
 * immutable, so all rows show the store as it was when they were selected.
 */
export class LargeRange extends SlicedMessage implements RangeResponse {
  readonly header: ResponseHeader;
  readonly slices: Uint8Array[];
  readonly #selection: Selection;
  #encodedRows = 0;

  constructor(header: ResponseHeader, selection: Selection) {
    super();
    const { more, count } = selection;
    this.header = header;
    this.slices = [encodeMessage(RangeResponse, { header, kvs: [], more, count })];
    this.#selection = selection;
  }

  get count(): number {
    return this.#selection.count;
  }

  get more(): boolean {
    return this.#selection.more;
  }

  /** The JSON gateway reads the fields instead of the bytes. */
  get kvs(): RangeResponse['kvs'] {
    return rangeResponse(undefined, this.#selection).kvs;
  }

  /** Encodes the next rows. Returns false after the last. */
  encodeSlice(): boolean {
    const { rows } = this.#selection;
    const first = this.#encodedRows;
    this.#encodedRows += SLICE_ROWS;
    const slice = { ...this.#selection, rows: rows.slice(first, this.#encodedRows) };
    const part = { ...rangeResponse(undefined, slice), more: false, count: 0 };
    this.slices.push(encodeMessage(RangeResponse, part));
    return this.#encodedRows < rows.length;
  }
}
