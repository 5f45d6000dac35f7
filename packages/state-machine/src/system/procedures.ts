import {
  type BinaryReader,
  BinaryWriter,
  type Index,
  InvariantError,
  ProcedureFamily,
  type Revision,
  type Sequence,
  SINCE,
  utf8Bytes,
  utf8Text,
  writeCommandHead,
} from '@lockstep/model';
import { noteLevel } from '../changes/periods.ts';
import type { AnyProcedure, ClusterOption, Procedure, Transaction } from '../contract.ts';
import { acceptsOption } from '../store/option-range.ts';
import { decodeOptionValue, encodeOptionValue, type OptionValue } from '../store/option-table.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { forceNewClusterProcedure } from './force-new-cluster.ts';
import { helloProcedure } from './hello.ts';
import { importProcedure } from './import.ts';
import { importHistoryProcedure } from './import-history.ts';
import { MEMBERSHIP_PROCEDURES } from './membership.ts';
import { setMemoryLimit } from './memory-limit.ts';
import { hintPeerAddress } from './peer-address-hint.ts';
import { restoredProcedure } from './restored.ts';
import { recordUndoneProcedure } from './undone.ts';

const RELEASE_WAITER = ProcedureFamily.System + 2;
const SET_OPTION = ProcedureFamily.System + 3;
const RAISE_FEATURE_LEVEL = ProcedureFamily.System + 4;
export const CHECK_HASH = ProcedureFamily.System + 5;
const ADVANCE_REVISION = ProcedureFamily.System + 9;
const SEED_OPTION = ProcedureFamily.System + 10;

/** Cancels the waiter of a client that has disconnected or given up. `request` is the sequence of
 * the command that queued it, in the same incarnation. */
export function encodeReleaseWaiter(request: Sequence): Uint8Array {
  return writeCommandHead(new BinaryWriter(16), RELEASE_WAITER, 1).varint(request).take();
}

/** Result: whether a waiter was taken out; false when it was served or timed out before. */
const releaseWaiter: Procedure<Sequence, boolean> = {
  id: RELEASE_WAITER,
  version: 1,
  name: 'system.release-waiter',
  readOnly: false,
  decode: (reader: BinaryReader) => reader.varint(),
  run(transaction: Transaction, request: Sequence): boolean {
    const tx = transaction as MachineTransaction;
    const { queues } = tx.store;
    const waiters = queues.ofRequest(tx.origin, tx.incarnation, request);
    for (const waiter of waiters) tx.removeWaiter(waiter.id);
    return waiters.length > 0;
  },
};

/** The proposer should check `acceptsOption`. Apply checks it again. */
export const encodeSetOption = (name: string, value: OptionValue): Uint8Array =>
  encodeOption(SET_OPTION, name, value);

/** Sets an option from a command-line flag, but only if the option has never been set. */
export const encodeSeedOption = (name: string, value: OptionValue): Uint8Array =>
  encodeOption(SEED_OPTION, name, value);

function encodeOption(procedure: number, name: string, value: OptionValue): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(64), procedure, 1);
  writer.bytes(utf8Bytes(name));
  encodeOptionValue(writer, value);
  return writer.take();
}

export type SetOptionOutcome = 'set' | 'unknown-option' | 'wrong-type' | 'out-of-range';

interface SetOption {
  readonly name: string;
  readonly value: OptionValue;
}

const setOption: Procedure<SetOption, SetOptionOutcome> = {
  id: SET_OPTION,
  version: 1,
  name: 'system.set-option',
  readOnly: false,
  decode: (reader: BinaryReader) => ({
    name: utf8Text(reader.bytes()),
    value: decodeOptionValue(reader),
  }),
  run(transaction: Transaction, { name, value }: SetOption): SetOptionOutcome {
    const tx = transaction as MachineTransaction;
    const option: ClusterOption | undefined = tx.registry.option(name);
    // Answer as older members do, which do not know the option.
    if (option === undefined || (option.since ?? 0) > tx.featureLevel) return 'unknown-option';
    if (typeof value !== typeof option.default) return 'wrong-type';
    if (!acceptsOption(option, value)) return 'out-of-range';
    tx.setOption(option, value);
    return 'set';
  },
};

const seedOption: Procedure<SetOption, SetOptionOutcome | 'set-before'> = {
  ...setOption,
  id: SEED_OPTION,
  name: 'system.seed-option',
  since: SINCE.optionSeeds,
  run(tx: Transaction, args: SetOption): SetOptionOutcome | 'set-before' {
    const isSet = (tx as MachineTransaction).store.options.has(args.name);
    return isSet ? 'set-before' : setOption.run(tx, args);
  },
};

export function encodeRaiseFeatureLevel(level: number): Uint8Array {
  return writeCommandHead(new BinaryWriter(16), RAISE_FEATURE_LEVEL, 1).varint(level).take();
}

/** For a cluster's first entry: raises the level without the members that have not started. */
export function encodeInitialFeatureLevel(level: number): Uint8Array {
  return writeCommandHead(new BinaryWriter(16), RAISE_FEATURE_LEVEL, 2).varint(level).take();
}

/** For data below the floor: raises the level although a member's record names an older one. */
export function encodeForcedFeatureLevel(level: number): Uint8Array {
  return writeCommandHead(new BinaryWriter(16), RAISE_FEATURE_LEVEL, 3).varint(level).take();
}

/**
 * Returns false unless every member, including learners, has announced that level in its hello.
 * Version 2 ignores members that have never sent a hello, and version 3 ignores all members.
 */
const raiseFeatureLevel = (version: 1 | 2 | 3): Procedure<number, boolean> => ({
  id: RAISE_FEATURE_LEVEL,
  version,
  name: 'system.raise-feature-level',
  ...(version === 3 && { since: SINCE.forcedLevel }),
  readOnly: false,
  decode: (reader: BinaryReader) => reader.varint(),
  run(transaction: Transaction, level: number): boolean {
    const tx = transaction as MachineTransaction;
    const { meta } = tx.store;
    const before = meta.featureLevel;
    if (level <= before) return false;
    const members = tx.members().filter((member) => version === 1 || member.featureLevel > 0);
    if (version < 3 && members.some((member) => member.featureLevel < level)) return false;
    // The member records allow the level, but this process may run older software than they say.
    tx.store.checkFeatureLevel(level);
    meta.featureLevel = level;
    tx.undoWith(() => {
      meta.featureLevel = before;
    });
    noteLevel(tx, before);
    return true;
  },
});

/** A majority's state hash after entry `index`, for all to compare. */
export function encodeCheckHash(index: Index, hash: string): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(48), CHECK_HASH, 1);
  return writer.varint(index).bytes(utf8Bytes(hash)).take();
}

interface CheckHash {
  readonly index: Index;
  readonly hash: string;
}

/**
 * Stops a member whose own hash at that index differs, by throwing InvariantError. A member that
 * does not have its hash for that index skips the check.
 */
const checkHash: Procedure<CheckHash, undefined> = {
  id: CHECK_HASH,
  version: 1,
  name: 'system.check-hash',
  readOnly: false,
  decode: (reader: BinaryReader) => ({
    index: reader.varint(),
    hash: utf8Text(reader.bytes()),
  }),
  run(tx: Transaction, { index, hash }: CheckHash): undefined {
    const own = (tx as MachineTransaction).store.unwritten.hashes.get(index);
    if (own === undefined || own === hash) return undefined;
    throw new InvariantError(`state hash at index ${index} is ${own}, the majority's is ${hash}`);
  },
};

/** Raises the revision, so that a restored cluster repeats no revision or token. */
export function encodeAdvanceRevision(to: Revision): Uint8Array {
  return writeCommandHead(new BinaryWriter(16), ADVANCE_REVISION, 1).varint(to).take();
}

/** Result: false if the revision is already at least that high. */
const advanceRevision: Procedure<Revision, boolean> = {
  id: ADVANCE_REVISION,
  version: 1,
  name: 'system.advance-revision',
  readOnly: false,
  decode: (reader: BinaryReader) => reader.varint(),
  run(transaction: Transaction, to: Revision): boolean {
    if (to <= transaction.revision) return false;
    (transaction as MachineTransaction).jumpRevision(to);
    return true;
  },
};

export const SYSTEM_PROCEDURES: readonly AnyProcedure[] = [
  helloProcedure,
  releaseWaiter,
  setOption,
  seedOption,
  raiseFeatureLevel(1),
  raiseFeatureLevel(2),
  raiseFeatureLevel(3),
  checkHash,
  advanceRevision,
  ...MEMBERSHIP_PROCEDURES,
  forceNewClusterProcedure,
  restoredProcedure,
  recordUndoneProcedure,
  importProcedure,
  importHistoryProcedure,
  setMemoryLimit,
  hintPeerAddress,
];
