// etcd's keys as the controller reads and writes them.
import type { Change, Keys, Stored, WorkIndex } from '@lockstep/controller';
import { BinaryWriter, type ByteString, writeCommandHead } from '@lockstep/model';
import { lastRestored, type StateView } from '@lockstep/state-machine';
import type { Compare, RequestOp } from '../../gen/rpc.ts';
import { ProcedureId } from '../../procedures/outcome.ts';
import { MEMBER } from '../../state/auth/records.ts';
import { ETCD, type EtcdRecord, recordLeaseId, valueBytes } from '../../state/keyspace.ts';
import { CompareResult, CompareTarget, writeTxn } from '../../state/operation.ts';
import type { WorkKeys } from '../../state/work-keys.ts';

const NO_BYTES = Buffer.alloc(0);

/** Most keys that a step lists are only counted, so the value is built on demand. */
class StoredKey implements Stored {
  readonly key: ByteString;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly lease: bigint;
  readonly #record: EtcdRecord;

  constructor(key: ByteString, record: EtcdRecord) {
    this.key = key;
    this.createRevision = record.createRevision;
    this.modRevision = record.modRevision;
    this.lease = recordLeaseId(record);
    this.#record = record;
  }

  get value(): Uint8Array {
    return valueBytes(this.#record.value);
  }
}

export const workIndexOf = (state: StateView): WorkIndex => state.index<WorkKeys>(ETCD);

export function workKeysOf(state: StateView): Keys {
  return {
    restoredRevision: lastRestored(state),
    get(key) {
      const record = state.get(ETCD, key);
      return record && new StoredKey(key, record);
    },
    under(prefix, limit = Infinity) {
      const found: Stored[] = [];
      state.range(
        ETCD,
        prefix,
        undefined,
        (key, record) => key.startsWith(prefix) && found.push(new StoredKey(key, record)) < limit,
      );
      return found;
    },
  };
}

const bytes = (key: ByteString): Buffer => Buffer.from(key, 'latin1');

/** An ordinary transaction. `revision` is that of the state from which the change was made. */
export function encodeChange({ expected, quiet, writes }: Change, revision: number): Uint8Array {
  const target = CompareTarget.Mod;
  const compare: Compare[] = [
    ...expected.map(([key, modRevision]) => {
      const range = { key: bytes(key), rangeEnd: NO_BYTES };
      return { ...range, target, result: CompareResult.Equal, modRevision };
    }),
    ...quiet.map((prefix) => {
      // Each prefix ends in a slash, and `0` is the byte after that.
      const range = { key: bytes(prefix), rangeEnd: bytes(`${prefix.slice(0, -1)}0`) };
      return { ...range, target, result: CompareResult.Less, modRevision: revision + 1 };
    }),
  ];
  const success = writes.map(({ key, text, lease = 0n }): RequestOp => {
    if (text === undefined) {
      return { requestDeleteRange: { key: bytes(key), rangeEnd: NO_BYTES, prevKv: false } };
    }
    const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
    return { requestPut: { key: bytes(key), value: Buffer.from(text), lease, ...flags } };
  });
  const writer = writeCommandHead(new BinaryWriter(1024), ProcedureId.Txn, 1, MEMBER);
  writeTxn(writer, { compare, success, failure: [] });
  return writer.take();
}
