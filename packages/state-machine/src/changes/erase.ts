import {
  BinaryWriter,
  type ByteString,
  ProcedureFamily,
  SINCE,
  writeCommandHead,
} from '@lockstep/model';
import type { Procedure } from '../contract.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { Cause, noteGap } from './gaps.ts';
import { periodsOf } from './periods.ts';
import { readScope, type StoredScope, writeScope } from './scope.ts';
import { withoutValues } from './sides.ts';
import { addVersion, concerns, VERSIONS, type Version, versionBytes } from './versions.ts';

const ERASE = ProcedureFamily.System + 24;
/** Bounds the work of one command. A version that is only visited counts `VISIT_BYTES`. */
const STEP_BYTES = 2 * 1024 * 1024;
const VISIT_BYTES = 100;

export interface Erase extends StoredScope {
  readonly author: ByteString;
  /** Empty in the first command, which records the erasure. Otherwise the last result's `next`. */
  readonly from: ByteString;
}

export interface Erased {
  /** The number of versions that have lost a value. */
  readonly count: number;
  /** Undefined when all versions were visited. */
  readonly next: ByteString | undefined;
}

export const encodeErase = (erase: Erase): Uint8Array =>
  writeScope(writeCommandHead(new BinaryWriter(256), ERASE, 1), erase)
    .byteString(erase.author)
    .byteString(erase.from)
    .take();

/** Removes the values from the versions in a scope. Their authors and times stay. */
export const eraseProcedure: Procedure<Erase, Erased> = {
  id: ERASE,
  version: 1,
  name: 'system.erase',
  since: SINCE.storedChanges,
  readOnly: false,
  decode: (reader) => ({
    ...readScope(reader),
    author: reader.byteString(),
    from: reader.byteString(),
  }),
  run(transaction, erase) {
    const tx = transaction as MachineTransaction;
    const keyspace = tx.store.tableById(erase.keyspace)?.definition;
    if (keyspace === undefined) return { count: 0, next: undefined };
    const rewritten: [ByteString, Version][] = [];
    let next: ByteString | undefined;
    let bytes = 0;
    tx.range(VERSIONS, erase.from, undefined, (id, { value }) => {
      if (bytes >= STEP_BYTES) next = id;
      else if (value.kind === 'change' && concerns(keyspace, erase, value)) {
        const sides = withoutValues(value.sides);
        if (sides !== value.sides) rewritten.push([id, { ...value, sides }]);
        bytes += versionBytes(value);
      } else bytes += VISIT_BYTES;
      return next === undefined;
    });
    for (const [id, version] of rewritten) tx.put(VERSIONS, id, version);
    if (erase.from === '') {
      const { name: key, isPrefix, author } = erase;
      const kind = isPrefix ? 'erased prefix' : 'erased key';
      tx.takeRevision();
      addVersion(tx, keyspace, tx.origin, { kind, key, index: 0, author, sides: '' });
      // The journals are not rewritten, so their values must be hidden for as long as they last.
      const { journalsUntil } = periodsOf(tx);
      if (journalsUntil) noteGap(tx, Cause.Erased, erase, journalsUntil);
    }
    return { count: rewritten.length, next };
  },
};
