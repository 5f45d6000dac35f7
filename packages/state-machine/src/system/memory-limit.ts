import { BinaryWriter, ProcedureFamily, SINCE, writeCommandHead } from '@lockstep/model';
import type { Procedure } from '../contract.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { setMember } from './hello.ts';

const SET_MEMORY_LIMIT = ProcedureFamily.System + 15;

/** Publishes how much state the submitting member can hold. 0 means no limit. */
export function encodeSetMemoryLimit(bytes: number): Uint8Array {
  return writeCommandHead(new BinaryWriter(16), SET_MEMORY_LIMIT, 1).varint(bytes).take();
}

/** The limit stays on record while its member is down, so that the member can catch up later. */
export const setMemoryLimit: Procedure<number, undefined> = {
  id: SET_MEMORY_LIMIT,
  version: 1,
  name: 'system.set-memory-limit',
  readOnly: false,
  since: SINCE.memoryLimit,
  decode: (reader) => reader.varint(),
  run(transaction, memoryLimitBytes): undefined {
    const tx = transaction as MachineTransaction;
    const row = tx.store.members.get(tx.origin);
    if (row !== undefined) setMember(tx, row, { ...row.record, memoryLimitBytes });
  },
};
