import {
  BinaryWriter,
  type ClusterTimeMs,
  type Principal,
  type Revision,
  SINCE,
  type Term,
  whole,
  writeCommandHead,
} from '@lockstep/model';
import {
  BridgeCause,
  type Procedure,
  type Transaction,
  type UnservedClaim,
} from '@lockstep/state-machine';
import { tenantOf } from '@lockstep/tenants';
import { Draft, endsHold } from '../state/draft.ts';
import { keyIndexes, pairsUnder } from '../state/indexes.ts';
import { holdOf, holdPlaceOf, MIRROR_SESSION } from '../state/locks/recognize.ts';
import { claimOn, Unserved, unservedOperation } from '../state/locks/unserved-claims.ts';
import { type Operation, readOperation, writeOperation } from '../state/operation.ts';
import { type Evaluation, evaluate } from '../state/verbs.ts';
import { ProcedureId } from './ids.ts';
import { isLateByTime } from './legacy.ts';

/** The applied state of the member that submitted the command. */
export interface Seen {
  /** 0: the command is never outdated. */
  readonly revision: Revision;
  /** Infinity from feature level 6, where the leader decides what is late. */
  readonly time: ClusterTimeMs;
  readonly term: Term;
}

export const NEVER_OUTDATED: Seen = { revision: 0, time: 0, term: 0 };

export interface Txn {
  /** The client has waited through several attempts, so only a late command is outdated. */
  readonly insists?: boolean;
  readonly seen: Seen;
  readonly operations: readonly Operation[];
}

/** `outdated`: nothing was written. The member submits it again if its client still waits. */
export type TxnResult = Evaluation | 'outdated';

const scratch = new BinaryWriter(16_384);

export function encodeTxn({ seen, operations, insists }: Txn, principal?: Principal): Uint8Array {
  const { version } = insists ? insistentTxn : txnProcedure;
  const writer = writeCommandHead(scratch.reset(), ProcedureId.Txn, version, principal);
  writer.varint(seen.revision).f64(seen.time).varint(seen.term).varint(operations.length);
  for (const one of operations) writeOperation(writer, one);
  return writer.cut();
}

/**
 * Consul's requests have no sequence numbers, so only the submitting member knows if a command is
 * still wanted. A release or delete must not end a later acquire, and a late write must not undo a
 * newer one.
 */
function isOutdated(tx: Transaction, { seen, insists }: Txn, draft: Draft): boolean {
  if (seen.revision === 0) return false;
  const isLate = Number.isFinite(seen.time) && isLateByTime(tx, seen.time, seen.term);
  if (insists && !isLate) return false;
  for (const change of draft.changes) {
    const { key } = change;
    if (endsHold(change) && holdOf(tx, key)!.modRevision > seen.revision) return true;
    if (isLate && keyIndexes(tx, key).changedAt > seen.revision) return true;
  }
  return false;
}

function refusalOf(
  tx: Transaction,
  operations: readonly Operation[],
  { failures }: Evaluation,
): UnservedClaim | undefined {
  const unserved = unservedOperation(tx, operations);
  const failure = failures.find(({ fault }) => fault === 'mirror' || fault === 'evades-bridge');
  // Below the strict level, these failures are only part of the result.
  if (unserved !== undefined || failure === undefined || !tx.bridge.isStrict) return unserved;
  const { verb, key } = operations[failure.at]!;
  if (failure.fault !== 'mirror') return claimOn(tx, key, Unserved.Suffix);
  const mirror =
    verb === 'delete-tree'
      ? pairsUnder(tx, key).find(([, { value }]) => value.session === MIRROR_SESSION)![0]
      : key;
  return claimOn(tx, mirror, BridgeCause.Mirror, key);
}

export const txnProcedure: Procedure<Txn, TxnResult> = {
  id: ProcedureId.Txn,
  version: 1,
  name: 'consul.txn',
  since: SINCE.consul,
  readOnly: false,
  describe: ({ operations }) => ({ keys: operations.map(({ key }) => key) }),
  decode(reader) {
    const seen = { revision: reader.varint(), time: reader.f64(), term: reader.varint() };
    const operations: Operation[] = [];
    for (let left = reader.varint(); left > 0; left--) operations.push(readOperation(reader));
    return { seen, operations };
  },
  run(tx, txn) {
    const draft = new Draft(tx, tx.nextRevision, tenantOf(tx, tx.principal));
    const evaluation = evaluate(draft, txn.operations);
    const refusal = tx.bridge.isActive && refusalOf(tx, txn.operations, evaluation);
    if (refusal) tx.bridge.rejectIfStrict(refusal);
    for (const { at, fault } of evaluation.failures) {
      if (fault !== 'held' && fault !== 'lock-delay') continue;
      tx.bridge.refused(...holdPlaceOf(txn.operations[at]!.key));
    }
    if (evaluation.failures.length > 0) return evaluation;
    if (isOutdated(tx, txn, draft)) return 'outdated';
    if (tx.late !== undefined) {
      for (const { verb, key } of txn.operations)
        if (verb === 'unlock') tx.late.checked(holdPlaceOf(key)[1]);
    }
    draft.commit(tx);
    return evaluation;
  },
};

export const insistentTxn: Procedure<Txn, TxnResult> = {
  ...txnProcedure,
  version: 2,
  since: SINCE.consulTxnV2,
  decode: whole((reader) => ({ ...txnProcedure.decode(reader), insists: true })),
};
