// Encodes large responses in steps. Protobuf messages concatenate, so a long repeated field is a
// sequence of messages that each hold a part of it.

import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import type { Sliced } from '@lockstep/model';
import { countWork, WORK } from '@lockstep/model';
import {
  DeleteRangeResponse,
  RangeResponse,
  type ResponseHeader,
  ResponseOp,
  TxnResponse,
} from '../gen/rpc.ts';
import type { DeleteResult } from '../procedures/delete-range.ts';
import type { OperationResult, TxnResult } from '../procedures/txn.ts';
import { valueLength } from '../state/keyspace.ts';
import type { Row, Selection } from '../state/selection.ts';
import { encodeMessage, type MessageCodec, SlicedMessage } from '../wire/rpc.ts';
import { innerHeader, keyValue, responseOp } from './replies.ts';

export const STEP_ITEMS = 256;
const STEP_BYTES = 256 * 1024;
/** Revisions, version, lease and field tags of a row. */
const ROW_OVERHEAD_BYTES = 32;
/** Field numbers in rpc.proto. */
const FIELD = { responses: 3, range: 1, delete: 3, txn: 4 } as const;

export const rowBytes = ({ key, record }: Row): number =>
  ROW_OVERHEAD_BYTES + key.length + (record === undefined ? 0 : valueLength(record));

const keyOnlyBytes = ({ key }: Row): number => ROW_OVERHEAD_BYTES + key.length;
const sizerOf = ({ operation }: Selection) => (operation.keysOnly ? keyOnlyBytes : rowBytes);

/** The approximate size of the rows. Many rows are estimated from a sample. */
export function rowsBytes(rows: readonly Row[], bytesOf = rowBytes): number {
  const stride = Math.ceil(rows.length / 4096);
  let bytes = 0;
  for (let at = 0; at < rows.length; at += stride) bytes += stride * bytesOf(rows[at]!);
  return bytes;
}

export const selectionBytes = (selection: Selection): number =>
  rowsBytes(selection.rows, sizerOf(selection));

export function resultBytes(result: OperationResult): number {
  if (result.kind === 'range') return selectionBytes(result.selection);
  if (result.kind === 'delete') return rowsBytes(result.delete.previous);
  if (result.kind === 'put') return rowBytes({ key: result.key, record: result.put.previous });
  let bytes = 0;
  for (const one of result.results) bytes += resultBytes(one);
  return bytes;
}

/** The first slice holds `head`, and the others hold the items of its repeated `field`. */
function* slicesOf<T extends object, I>(
  codec: MessageCodec<T>,
  head: T,
  field: keyof T,
  items: readonly I[],
  convert: (item: I) => unknown,
  bytesOf: (item: I) => number,
): Sliced<Buffer[]> {
  const slices: Buffer[] = [encodeMessage(codec, { ...head, [field]: [] })];
  const empty = codec.decode(new Uint8Array(0));
  for (let at = 0; at < items.length;) {
    const part: unknown[] = [];
    for (let bytes = 0; at < items.length && part.length < STEP_ITEMS && bytes < STEP_BYTES; at++) {
      bytes += bytesOf(items[at]!);
      part.push(convert(items[at]!));
    }
    slices.push(encodeMessage(codec, { ...empty, [field]: part }));
    countWork(part.length * WORK.item + slices.at(-1)!.length * WORK.byte);
    yield;
  }
  return slices;
}

/** Transports take a `SlicedMessage` in place of any response. */
const sliced = <T>(slices: Buffer[], isFlat = true): T => new SlicedMessage(slices, isFlat) as T;

export function* encodeLongReply<T extends object, I>(
  codec: MessageCodec<T>,
  head: T,
  field: keyof T,
  items: readonly I[],
  convert: (item: I) => unknown,
  bytesOf: (item: I) => number = () => 0,
): Sliced<T> {
  if (items.length <= STEP_ITEMS && items.reduce((sum, one) => sum + bytesOf(one), 0) < STEP_BYTES)
    return { ...head, [field]: items.map(convert) };
  return sliced(yield* slicesOf(codec, head, field, items, convert, bytesOf));
}

function rangeSlices(header: ResponseHeader, selection: Selection): Sliced<Buffer[]> {
  const { operation, rows, more, count } = selection;
  const convert = ({ key, record }: Row): unknown => keyValue(key, record!, operation.keysOnly);
  const head = { header, kvs: [], more, count };
  return slicesOf<RangeResponse, Row>(
    RangeResponse,
    head,
    'kvs',
    rows,
    convert,
    sizerOf(selection),
  );
}

function deleteSlices(header: ResponseHeader, result: DeleteResult): Sliced<Buffer[]> {
  const convert = ({ key, record }: Row): unknown => keyValue(key, record!);
  const head: DeleteRangeResponse = { header, deleted: result.deleted, prevKvs: [] };
  return slicesOf(DeleteRangeResponse, head, 'prevKvs', result.previous, convert, rowBytes);
}

function* txnSlices(header: ResponseHeader, result: TxnResult): Sliced<Buffer[]> {
  const head = { header, succeeded: result.succeeded, responses: [] };
  const parts: Buffer[][] = [[encodeMessage(TxnResponse, head)]];
  for (const one of result.results) {
    parts.push(asField(FIELD.responses, yield* operationSlices(one)));
    yield;
  }
  return parts.flat();
}

function* operationSlices(result: OperationResult): Sliced<Buffer[]> {
  switch (result.kind) {
    case 'range': {
      const { selection } = result;
      return asField(FIELD.range, yield* rangeSlices(innerHeader(selection.revision), selection));
    }
    case 'delete':
      return asField(
        FIELD.delete,
        yield* deleteSlices(innerHeader(result.revision), result.delete),
      );
    case 'txn':
      return asField(FIELD.txn, yield* txnSlices(innerHeader(0), result));
    default:
      return [encodeMessage(ResponseOp, responseOp(result))];
  }
}

function asField(field: number, slices: Buffer[]): Buffer[] {
  const bytes = slices.reduce((sum, slice) => sum + slice.length, 0);
  const prefix = new BinaryWriter().tag(field, WireType.LengthDelimited).uint32(bytes).finish();
  return [Buffer.from(prefix), ...slices];
}

export function* longRange(header: ResponseHeader, selection: Selection): Sliced<RangeResponse> {
  return sliced(yield* rangeSlices(header, selection));
}

export function* longDelete(
  header: ResponseHeader,
  result: DeleteResult,
): Sliced<DeleteRangeResponse> {
  return sliced(yield* deleteSlices(header, result));
}

export function* longTxn(header: ResponseHeader, result: TxnResult): Sliced<TxnResponse> {
  return sliced(yield* txnSlices(header, result), false);
}
