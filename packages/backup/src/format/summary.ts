import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import {
  BinaryFormatError,
  type ClusterTimeMs,
  type Index,
  printable,
  type Revision,
  type Term,
  UnknownFormatError,
  type WallTimeMs,
} from '@lockstep/model';

/** A keyspace lost many keys in a short time. */
export interface Deletion {
  /** The first entry that deleted, and its wall time. The state before it has all the keys. */
  readonly index: Index;
  readonly wall: WallTimeMs;
  /** The revision before that entry. */
  readonly revision: Revision;
  /** One of the adapters' keyspaces, such as `etcd`. Users choose no such name. */
  readonly keyspace: string;
  readonly keys: number;
  readonly keysBefore: number;
}

/** What a piece says about itself without the private key. It names no key and no value. */
export interface Summary {
  readonly kind: 'log' | 'snapshot';
  readonly timeline: string;
  /** The entries that the piece holds. A snapshot has `first` 0, and the state after `last`. */
  readonly first: Index;
  readonly last: Index;
  /** The state after entry `last`. */
  readonly term: Term;
  readonly time: ClusterTimeMs;
  readonly wall: WallTimeMs;
  readonly revision: Revision;
  /** See `digestOf`. */
  readonly digest: string;
  /** The wall clock can go backwards, so its range is not that of the first and last entry. */
  readonly wallMin: WallTimeMs;
  readonly wallMax: WallTimeMs;
  readonly deletions: readonly Deletion[];
  /** The public keys to which the content is encrypted. Empty: it is not encrypted. */
  readonly recipients: readonly string[];
  /** Only a snapshot has it, from `SINCE.snapshotLevels` on. */
  readonly featureLevel?: number;
}

/**
 * The state hash is a sum over rows and not cryptographic. From two of them, a reader without the
 * key could test guesses at what was written in between.
 */
export const digestOf = (stateHash: string): string =>
  createHash('sha256').update(stateHash).digest('hex').slice(0, 16);

const MAGIC = 'lockstep backup ';
const VERSION = '1';
/** A reader looks no further than this for the end of the header. */
export const HEADER_BYTES_MAX: number = 256 * 1024;

type Checks<T> = { readonly [K in keyof T]-?: (value: unknown) => boolean };

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 0;
const isText = (value: unknown): boolean => typeof value === 'string';

const DELETION: Checks<Deletion> = {
  index: isCount,
  wall: Number.isFinite,
  revision: isCount,
  keyspace: isText,
  keys: isCount,
  keysBefore: isCount,
};

const SUMMARY: Checks<Summary> = {
  kind: (value) => value === 'log' || value === 'snapshot',
  timeline: isText,
  first: isCount,
  last: isCount,
  term: isCount,
  time: Number.isFinite,
  wall: Number.isFinite,
  revision: isCount,
  digest: isText,
  wallMin: Number.isFinite,
  wallMax: Number.isFinite,
  deletions: (value) => Array.isArray(value) && value.every((one) => !misfit(one, DELETION)),
  recipients: (value) => Array.isArray(value) && value.every(isText),
  featureLevel: (value) => value === undefined || isCount(value),
};

/** The first field that is missing, unknown or of another type. */
function misfit(value: unknown, checks: Checks<Record<string, unknown>>): string | undefined {
  const fields: Record<string, unknown> = Object(value);
  return [...Object.keys(checks), ...Object.keys(fields)].find(
    (name) => !(Object.hasOwn(checks, name) && checks[name]!(fields[name])),
  );
}

const checksum = (bytes: string | Uint8Array): string => crc32(bytes).toString(16).padStart(8, '0');

/** Two lines: the version, then the summary as JSON. Each ends with its own CRC-32. */
export function encodeHeader(summary: Summary): Uint8Array {
  const lines = [MAGIC + VERSION, JSON.stringify(summary)];
  return Buffer.from(lines.map((line) => `${line} ${checksum(line)}\n`).join(''));
}

/**
 * Returns undefined if `bytes` end within the header. Throws BinaryFormatError for damage, and
 * UnknownFormatError for an intact header of a newer version.
 */
export function decodeHeader(bytes: Buffer): { summary: Summary; length: number } | undefined {
  if (!MAGIC.startsWith(bytes.toString('latin1', 0, MAGIC.length))) {
    throw new BinaryFormatError('it does not begin like a piece of a backup');
  }
  const second = bytes.indexOf('\n') + 1;
  if (second === 0) return undefined;
  const version = checkedLine(bytes.subarray(0, second)).slice(MAGIC.length);
  if (version !== VERSION) {
    throw new UnknownFormatError(`backup format ${printable(version)} is unknown`);
  }
  const length = bytes.indexOf('\n', second) + 1;
  if (length === 0) return undefined;
  return { summary: parseSummary(checkedLine(bytes.subarray(second, length))), length };
}

function checkedLine(line: Buffer): string {
  const text = line.subarray(0, -' 01234567\n'.length);
  if (line.toString('latin1', text.length) !== ` ${checksum(text)}\n`) {
    throw new BinaryFormatError('its header fails its checksum');
  }
  return text.toString();
}

function parseSummary(json: string): Summary {
  let summary: unknown;
  try {
    summary = JSON.parse(json);
  } catch {
    throw new BinaryFormatError('its header is not JSON');
  }
  const field = misfit(summary, SUMMARY);
  if (field === undefined) return summary as Summary;
  throw new UnknownFormatError(`the header's field "${printable(field)}" is not understood`);
}
