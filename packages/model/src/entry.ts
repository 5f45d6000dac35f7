import { BinaryFormatError, BinaryReader, BinaryWriter, UnknownFormatError } from './binary.ts';
import type {
  ClusterTimeMs,
  Incarnation,
  MemberId,
  Revision,
  Sequence,
  WallTimeMs,
} from './ids.ts';
import type { LeaseHandle } from './lease.ts';

/** Layout version written in the first byte of every entry. */
const ENTRY_FORMAT = 1;
/** From feature level 6: the runs are followed by `unreachable` and `newer`. */
const ANNOTATED_FORMAT = 2;
/** From feature level 7: `newer` ends with `runs`. */
const DEPARTED_FORMAT = 3;
/** From feature level 8: `pipelines` comes before `runs`, which is optional. */
const PIPELINED_FORMAT = 4;

/** Why the entry exists. The kind also tells how leases are treated. */
export const EntryKind = {
  /** Renewals, then due expiry, then commands. */
  Commands: 0,
  /** First entry of a term won in an election: lifts leases to the reconnect grace. */
  Elected: 1,
  /** First entry of a term begun by an orderly transfer: lifts nothing. */
  Transferred: 2,
  /** A change of membership; `configuration` holds the change. */
  Configuration: 3,
} as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];

/** Keep-alives of one member, committed together; `ticket` names them to that member. */
export interface RenewalGroup {
  readonly origin: MemberId;
  readonly incarnation: Incarnation;
  readonly ticket: number;
  readonly leases: readonly LeaseHandle[];
}

/**
 * Consecutive commands of one member, with sequences from `first` on. `first` is 0 for the leader's
 * own commands, which are unnumbered and never forwarded. An empty command is void: its client got
 * an error before it was committed.
 */
export interface Run {
  readonly origin: MemberId;
  readonly incarnation: Incarnation;
  readonly first: Sequence;
  readonly commands: readonly Uint8Array[];
}

interface JudgedRun {
  readonly start: number;
  readonly hasDeparted: boolean;
  /** It has departed, and still gets locks and jobs. Only an entry with `pipelines` has this. */
  readonly mayTake?: boolean | undefined;
}

/** What other members' clients have changed since an entry's late runs arrived. */
interface NewerChanges {
  /** The leader had applied this revision. Only expiry lies between it and the late runs. */
  readonly revision: Revision;
  /** Hashes of changed keys, once for each origin. Those that concern more runs come first. */
  readonly keys: readonly number[];
  /** For each run: how many of the keys concern it. `all` keys do if the leader cannot tell. */
  readonly counts: readonly (number | 'all' | 'not-late')[];
  /**
   * For each run: where its origin's keys start, and whether its callers have gone. Without this,
   * the late runs have one origin, and any change of a listed key conflicts.
   */
  readonly runs?: readonly JudgedRun[] | undefined;
  /** For each run: a number for the closed connection that has sent it, or else 0. */
  readonly pipelines?: readonly number[] | undefined;
}

/** The unit of the Raft log: what one iteration of the leader's loop proposed. */
export interface LogEntry {
  readonly kind: EntryKind;
  readonly time: ClusterTimeMs;
  readonly wall: WallTimeMs;
  readonly renewals: readonly RenewalGroup[];
  readonly runs: readonly Run[];
  readonly configuration?: Uint8Array;
  /** Members that the leader cannot reach. Their waiters get nothing in this entry. */
  readonly unreachable?: readonly MemberId[] | undefined;
  readonly newer?: NewerChanges | undefined;
}

/** Small entries share buffers. The log lets go of them in order, so little is kept in vain. */
const SHARED_BYTES = 32 * 1024;
const shared = new BinaryWriter(SHARED_BYTES);

/** Command bytes are copied unchanged. The caller owns the result. */
export function encodeEntry(entry: LogEntry): Uint8Array {
  const sizeBytes = estimateBytes(entry);
  const writer = sizeBytes < SHARED_BYTES / 4 ? shared.reset() : new BinaryWriter(sizeBytes);
  const format = formatOf(entry);
  writer.u8(format).u8(entry.kind).f64(entry.time).f64(entry.wall);
  writer.varint(entry.renewals.length);
  for (const group of entry.renewals) {
    writer.varint(group.origin).varint(group.incarnation).varint(group.ticket);
    writer.varint(group.leases.length);
    for (const lease of group.leases) writer.varint(lease);
  }
  writer.varint(entry.runs.length);
  for (const run of entry.runs) encodeRun(writer, run);
  if (format !== ENTRY_FORMAT) encodeAnnotations(writer, entry);
  if (entry.configuration !== undefined) writer.bytes(entry.configuration);
  return writer.cut();
}

function formatOf({ unreachable, newer }: LogEntry): number {
  if (newer?.pipelines !== undefined) return PIPELINED_FORMAT;
  if (newer?.runs !== undefined) return DEPARTED_FORMAT;
  return unreachable === undefined && newer === undefined ? ENTRY_FORMAT : ANNOTATED_FORMAT;
}

/** A run's count is stored as its position here, or else as the number plus 2. */
const NAMED_COUNTS = ['not-late', 'all'] as const;

function encodeAnnotations(writer: BinaryWriter, { unreachable = [], newer }: LogEntry): void {
  writer.varint(unreachable.length);
  for (const member of unreachable) writer.varint(member);
  writer.varint(newer?.revision ?? 0);
  if (newer === undefined) return;
  writer.varint(newer.keys.length);
  for (const key of newer.keys) writer.u32(key);
  for (const count of newer.counts) {
    writer.varint(
      typeof count === 'number' ? count + NAMED_COUNTS.length : NAMED_COUNTS.indexOf(count),
    );
  }
  for (const pipeline of newer.pipelines ?? []) writer.varint(pipeline);
  if (newer.pipelines !== undefined) writer.u8(Number(newer.runs !== undefined));
  for (const run of newer.runs ?? [])
    writer.varint(run.start).u8(run.mayTake ? 2 : Number(run.hasDeparted));
}

function decodeAnnotations(reader: BinaryReader, entry: LogEntry, format: number): LogEntry {
  const unreachable: MemberId[] = [];
  for (let left = reader.varint(); left > 0; left--) unreachable.push(reader.varint());
  const revision = reader.varint();
  if (revision === 0) return { ...entry, unreachable };
  const keys: number[] = [];
  for (let left = reader.varint(); left > 0; left--) keys.push(reader.u32());
  const counts = entry.runs.map(() => {
    const stored = reader.varint();
    const count = stored - NAMED_COUNTS.length;
    if (count > keys.length) throw new BinaryFormatError(`${count} of ${keys.length} newer keys`);
    return NAMED_COUNTS[stored] ?? count;
  });
  const pipelines = format === PIPELINED_FORMAT && counts.map(() => reader.varint());
  const newer = { revision, keys, counts, ...(pipelines && { pipelines }) };
  if (format === ANNOTATED_FORMAT || (pipelines && readFlags(reader, 1) === 0))
    return { ...entry, unreachable, newer };
  const runs = counts.map((count) => {
    const start = reader.varint();
    if (start + (typeof count === 'number' ? count : 0) > keys.length)
      throw new BinaryFormatError(`newer keys from ${start} of ${keys.length}`);
    const flags = readFlags(reader, pipelines ? 2 : 1);
    return { start, hasDeparted: flags > 0, ...(flags === 2 && { mayTake: true }) };
  });
  return { ...entry, unreachable, newer: { ...newer, runs } };
}

function readFlags(reader: BinaryReader, max: number): number {
  const flags = reader.u8();
  if (flags > max) throw new UnknownFormatError(`run flags ${flags} are unknown`);
  return flags;
}

/** The encoding of a run, both in an entry and in a forward frame. */
export function encodeRun(writer: BinaryWriter, run: Run): void {
  writer.varint(run.origin).varint(run.incarnation).varint(run.first);
  writer.varint(run.commands.length);
  for (let at = 0; at < run.commands.length; at++) writer.bytes(run.commands[at]!);
}

/** The commands are views of the reader's input. */
export function decodeRun(reader: BinaryReader): Run {
  const origin = reader.varint();
  const incarnation = reader.varint();
  const first = reader.varint();
  const count = reader.varint();
  if (count > reader.remaining) throw new BinaryFormatError(`run of ${count} commands is cut`);
  const commands = new Array<Uint8Array>(count);
  for (let i = 0; i < count; i++) commands[i] = reader.bytes();
  return { origin, incarnation, first, commands };
}

/** Stamps of an entry without decoding the rest; for the leader's time base at election. */
export function entryStamps(data: Uint8Array): {
  kind: EntryKind;
  time: ClusterTimeMs;
  wall: WallTimeMs;
} {
  const reader = new BinaryReader(data);
  return readHeader(reader);
}

/**
 * Decodes an entry. Byte fields are views on `data`.
 * Throws BinaryFormatError when malformed, UnknownFormatError when newer: the member must stop.
 */
export function decodeEntry(data: Uint8Array): LogEntry {
  const reader = new BinaryReader(data);
  const { kind, time, wall } = readHeader(reader);
  const renewals = readList(reader, decodeRenewals);
  const runs = readList(reader, decodeRun);
  const plain = { kind, time, wall, renewals, runs };
  const entry = data[0] === ENTRY_FORMAT ? plain : decodeAnnotations(reader, plain, data[0]!);
  if (kind === EntryKind.Configuration) return { ...entry, configuration: reader.bytes() };
  if (reader.remaining !== 0) throw new BinaryFormatError(`${reader.remaining} bytes left over`);
  return entry;
}

const NONE: readonly never[] = [];

function readList<T>(reader: BinaryReader, read: (reader: BinaryReader) => T): readonly T[] {
  const count = reader.varint();
  if (count === 0) return NONE;
  // Each item has a byte at least, so a wrong count reserves no more than the entry's size.
  const items = new Array<T>(Math.min(count, reader.remaining));
  for (let i = 0; i < count; i++) items[i] = read(reader);
  return items;
}

function readHeader(reader: BinaryReader) {
  const format = reader.u8();
  if (format < ENTRY_FORMAT || format > PIPELINED_FORMAT) {
    throw new UnknownFormatError(`entry format ${format} is unknown`);
  }
  const kind = reader.u8();
  if (kind > EntryKind.Configuration) throw new UnknownFormatError(`entry kind ${kind} is unknown`);
  return { kind: kind as EntryKind, time: reader.f64(), wall: reader.f64() };
}

function decodeRenewals(reader: BinaryReader): RenewalGroup {
  const origin = reader.varint();
  const incarnation = reader.varint();
  const ticket = reader.varint();
  const leases: LeaseHandle[] = [];
  for (let left = reader.varint(); left > 0; left--) leases.push(reader.varint());
  return { origin, incarnation, ticket, leases };
}

function estimateBytes(entry: LogEntry): number {
  let size = 64 + (entry.configuration?.length ?? 0) + 4 * (entry.newer?.keys.length ?? 0);
  for (const group of entry.renewals) size += 24 + group.leases.length * 4;
  for (const run of entry.runs) size += 32 + commandBytes(run);
  return size;
}

/** The most that a run's commands take when they are encoded. */
export function commandBytes({ commands }: Run): number {
  let bytes = 0;
  for (let at = 0; at < commands.length; at++) bytes += commands[at]!.length + 4;
  return bytes;
}
