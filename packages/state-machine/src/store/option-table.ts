import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  fromByteString,
  InvariantError,
  LATE_REQUEST_AGE_MS,
  SINCE,
  toByteString,
  utf8Bytes,
  utf8Text,
} from '@lockstep/model';
import type { ClusterOption } from '../contract.ts';
import { SystemRow, Table } from '../records/checkpoint-rows.ts';

export type OptionValue = number | string | boolean;

/** The options that the state machine itself reads. Adapters add theirs through extensions. */
export const CORE_OPTIONS = {
  electionTimeoutMs: {
    name: 'election-timeout',
    default: 1000,
    doc: 'Election timeout in ms at bootstrap. Member leases last 3 timeouts, reconnect grace 2.',
    min: 100,
    max: 60_000,
  },
  transactionSteps: {
    name: 'transaction-steps',
    default: 1_000_000,
    doc: 'Work budget of one transaction, in steps. A transaction that exceeds it is rolled back.',
    min: 1000,
    max: 1_000_000_000,
  },
  lockBarging: {
    name: 'lock-barging',
    default: 'when-idle',
    doc:
      'Whether a free lock can be taken ahead of its queue. Only `yes` allows it. ' +
      '`when-idle` is the same as `no`: a lock is granted at once only if nobody waits.',
    choices: ['no', 'when-idle', 'yes'],
  },
  quotaBytes: {
    name: 'quota-backend-bytes',
    default: 2 * 1024 * 1024 * 1024,
    doc: 'Quota in bytes for all protocols, including history. 0 means 2 GiB, -1 means no limit.',
    min: -1,
    max: Number.MAX_SAFE_INTEGER,
    since: SINCE.quota,
  },
  preferredLeaders: {
    name: 'preferred-leaders',
    default: '',
    doc: 'Comma-separated names of the members that should lead, most preferred first.',
    since: SINCE.preferredLeaders,
  },
  backupExpected: {
    name: 'backup-expected',
    default: false,
    doc: 'Whether a member without `--backup-to` raises an alarm. A start with that flag sets it.',
    since: SINCE.expectedBackup,
  },
  lateRequests: {
    name: 'late-requests',
    default: 'holds',
    doc: 'What a late write must not undo: newer holds, or with `strict` any newer write.',
    choices: ['holds', 'strict'],
    since: SINCE.lateHolds,
  },
  lateRequestAge: {
    name: 'late-request-age',
    default: LATE_REQUEST_AGE_MS,
    doc: 'Age in ms from which a Redis request ends no newer hold, even on an open connection.',
    min: 250,
    max: 3_600_000,
    since: SINCE.lateRequestAge,
  },
} as const satisfies Record<string, ClusterOption>;

export const ELECTION_TIMEOUT_OPTION: ClusterOption<number> = CORE_OPTIONS.electionTimeoutMs;
export const TRANSACTION_STEPS_OPTION: ClusterOption<number> = CORE_OPTIONS.transactionSteps;
export const LOCK_BARGING_OPTION: ClusterOption<string> = CORE_OPTIONS.lockBarging;
export const LATE_REQUESTS_OPTION: ClusterOption<string> = CORE_OPTIONS.lateRequests;
export const LATE_REQUEST_AGE_OPTION: ClusterOption<number> = CORE_OPTIONS.lateRequestAge;
export const QUOTA_OPTION: ClusterOption<number> = CORE_OPTIONS.quotaBytes;

export const BACKUP_EXPECTED_OPTION: ClusterOption<boolean> = CORE_OPTIONS.backupExpected;
export const PREFERRED_LEADERS_OPTION: ClusterOption<string> = CORE_OPTIONS.preferredLeaders;

export class OptionRow extends SystemRow {
  readonly name: string;
  value: OptionValue;

  constructor(name: string, value: OptionValue) {
    super();
    this.name = name;
    this.value = value;
  }

  get table(): number {
    return Table.Options;
  }

  checkpointKey(): ByteString {
    return toByteString(utf8Bytes(this.name));
  }

  encode(writer: BinaryWriter): void {
    encodeOptionValue(writer, this.value);
  }
}

export function decodeOption(key: ByteString, reader: BinaryReader): OptionRow {
  return new OptionRow(utf8Text(fromByteString(key)), decodeOptionValue(reader));
}

/** A tag and the value, in rows and in commands. */
export function encodeOptionValue(writer: BinaryWriter, value: OptionValue): void {
  if (typeof value === 'number') writer.u8(0).f64(value);
  else if (typeof value === 'string') writer.u8(1).bytes(utf8Bytes(value));
  else writer.u8(value ? 3 : 2);
}

export function decodeOptionValue(reader: BinaryReader): OptionValue {
  const tag = reader.u8();
  if (tag === 0) return reader.f64();
  if (tag === 1) return utf8Text(reader.bytes());
  if (tag > 3) throw new InvariantError(`option value of kind ${tag} is unknown`);
  return tag === 3;
}
