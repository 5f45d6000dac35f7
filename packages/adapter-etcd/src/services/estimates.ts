// What a write will cost, by the keys in the ranges that it names.
import { changesMs, WORK } from '@lockstep/model';
import type { Estimate } from '@lockstep/replica';
import type { StateReader } from '@lockstep/state-machine';
import { keysAtMost } from '@lockstep/state-machine';
import type { RequestOp, TxnRequest } from '../gen/rpc.ts';
import { ETCD } from '../state/keyspace.ts';
import { COST } from '../state/work.ts';
import { keyRange } from '../wire/key-range.ts';

interface Keys {
  readonly key: Buffer;
  readonly rangeEnd: Buffer;
}

/** In a smaller store no scan is costly, and counting would only slow down lock recipes. */
const SMALL_STORE_KEYS = 10_000;
const ENOUGH_MS = 200;
const SCANNED_KEY_MS = (WORK.visit + COST.sortedRow) / WORK.ms;

function keysIn(state: StateReader, range: Keys | undefined): number {
  if (range === undefined || range.rangeEnd.length === 0) return 0;
  const { from, to } = keyRange(range.key.toString('latin1'), range.rangeEnd.toString('latin1'));
  return keysAtMost(state, ETCD, from, to);
}

export const estimateDelete = (state: StateReader, request: Keys): Estimate => ({
  dataMs: 0,
  possibleMs: changesMs(keysIn(state, request)),
});

export const estimateTxn = (state: StateReader, request: TxnRequest): Estimate => ({
  dataMs: 0,
  possibleMs: txnMs(state, request),
});

function txnMs(state: StateReader, { compare, success, failure }: TxnRequest): number {
  let ms = 0;
  for (const one of compare) if (ms <= ENOUGH_MS) ms += scanMs(state, one);
  return addBranch(state, failure, addBranch(state, success, ms));
}

function addBranch(state: StateReader, branch: readonly RequestOp[], beforeMs: number): number {
  let ms = beforeMs;
  for (const { requestRange, requestDeleteRange, requestTxn } of branch) {
    // Counting is work too, and more of it would change nothing.
    if (ms > ENOUGH_MS) break;
    ms += scanMs(state, requestRange) + changesMs(1 + keysIn(state, requestDeleteRange));
    if (requestTxn !== undefined) ms += txnMs(state, requestTxn);
  }
  return ms;
}

const scanMs = (state: StateReader, range: Keys | undefined): number =>
  state.size(ETCD) < SMALL_STORE_KEYS ? 0 : keysIn(state, range) * SCANNED_KEY_MS;
