import { BinaryWriter, LIMITS, writeCommandHead } from '@lockstep/model';
import type { KeyContent, KeyStore, KeyWrite, LeaseName } from '@lockstep/replica';
import type { Lease, LiveRecord } from '@lockstep/state-machine';
import type { Compare, RequestOp } from '../gen/rpc.ts';
import { type Failure, ProcedureId } from '../procedures/outcome.ts';
import type { TxnResult } from '../procedures/txn.ts';
import { MEMBER } from '../state/auth/records.ts';
import { ETCD, type EtcdValue, valueBytes, valueLeaseId } from '../state/keyspace.ts';
import { CompareResult, CompareTarget, writeTxn } from '../state/operation.ts';
import { settingReader } from '../state/setting-reader.ts';
import { ETCD_ERRORS } from '../wire/errors.ts';

const NO_BYTES = Buffer.alloc(0);

/** As etcdctl prints it. */
const leaseHex = (id: bigint): string => BigInt.asUintN(64, id).toString(16).padStart(16, '0');

export const nameEtcdLease = ({ id }: Lease): LeaseName => ({ id: leaseHex(id), kind: 'lease' });

function contentOf(record: LiveRecord): KeyContent {
  const { createRevision, modRevision, lease, deadline, version } = record;
  const value = record.value as EtcdValue;
  const leaseId = valueLeaseId(value);
  const facts = { version: String(version), ...(leaseId !== 0n && { lease: leaseHex(leaseId) }) };
  return { value: valueBytes(value), createRevision, modRevision, lease, deadline, facts };
}

function operationOf(key: Buffer, { value, keepsLease = false }: Partial<KeyWrite>): RequestOp {
  if (value === undefined)
    return { requestDeleteRange: { key, rangeEnd: NO_BYTES, prevKv: false } };
  const flags = { prevKv: false, ignoreValue: false, ignoreLease: keepsLease };
  return { requestPut: { key, value: Buffer.from(value), lease: 0n, ...flags } };
}

function comparisonsOf(key: Buffer, modRevision: number | undefined): Compare[] {
  if (modRevision === undefined) return [];
  const { Equal: result } = CompareResult;
  return [{ result, target: CompareTarget.Mod, key, rangeEnd: NO_BYTES, modRevision }];
}

export const etcdKeyStore: KeyStore = {
  name: 'etcd',
  keyspace: ETCD,
  enforcesTenants: true,
  separators: '/',
  read(state, key) {
    const record = state.get(ETCD, key);
    return record && contentOf(record);
  },
  contentOf,
  encode(_state, write) {
    if (write.key === '') return { refused: 'an etcd key cannot be empty' };
    const key = Buffer.from(write.key, 'latin1');
    const writer = writeCommandHead(new BinaryWriter(256), ProcedureId.Txn, 1, MEMBER);
    const compare = comparisonsOf(key, write.ifRevision);
    writeTxn(writer, { compare, success: [operationOf(key, write)], failure: [] });
    if (writer.length <= LIMITS.commandBytesMaxEtcd) return writer.take();
    return { refused: `key and value exceed ${LIMITS.commandBytesMaxEtcd} bytes` };
  },
  settings: {
    ...settingReader,
    encode(writes) {
      const writer = writeCommandHead(new BinaryWriter(256), ProcedureId.Txn, 1, MEMBER);
      const keys = writes.map(({ key }) => Buffer.from(key, 'latin1'));
      const compare = writes.flatMap(({ ifRevision }, at) => comparisonsOf(keys[at]!, ifRevision));
      const success = writes.map((write, at) => operationOf(keys[at]!, write));
      writeTxn(writer, { compare, success, failure: [] });
      return writer.take();
    },
  },
  outcomeOf(result) {
    const txn = result as TxnResult | Failure;
    if (txn.kind === 'failure') return { refused: ETCD_ERRORS[txn.error].message };
    if (!txn.succeeded) return 'conflict';
    const [done] = txn.results;
    return done?.kind === 'delete' && done.delete.deleted === 0 ? 'absent' : 'changed';
  },
};
