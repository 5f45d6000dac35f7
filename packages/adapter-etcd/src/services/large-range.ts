import { RangeResponse, type ResponseHeader } from '../gen/rpc.ts';
import type { Selection } from '../state/selection.ts';
import { encodeMessage, SlicedMessage } from '../wire/rpc.ts';
import { rangeResponse } from './replies.ts';

/** Rows that are made into bytes in one go, which takes a few milliseconds. */
const SLICE_ROWS = 2000;

export const isLarge = ({ rows }: Selection): boolean => rows.length > SLICE_ROWS;

/**
 * The answer to a Range with very many rows, made into bytes slice by slice so that others have
 * their turn in between. The rows are records that nobody changes: all show the store as it was
 * when they were selected.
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

  /** For those who want no bytes. */
  get kvs(): RangeResponse['kvs'] {
    return rangeResponse(undefined, this.#selection).kvs;
  }

  /** Encodes the next rows; false when those were the last. */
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
