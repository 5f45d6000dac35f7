import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  fromByteString,
  type Revision,
  toByteString,
} from '@lockstep/model';
import { SystemRow, Table, u16Key } from './checkpoint-rows.ts';

/** Both bound a stored row, so a change needs a new feature level. */
const SPANS_MAX = 256;
const KEY_BYTES_MAX = 128;

/** The keys from `low` to `high`, inclusive, and the newest deletion among them. */
interface Span {
  readonly low: ByteString;
  high: ByteString;
  revision: Revision;
}

/**
 * Compaction keeps the last change of a live key, but nothing of a deleted one. This summary shows
 * that a watcher has missed no deletion. It can report a false one, but never hides one.
 */
export class DroppedDeletions extends SystemRow {
  /** Every compaction between these two revisions was automatic. `until` is 0 before the first. */
  since: Revision = 0;
  until: Revision = 0;
  readonly #key: ByteString;
  #spans: Span[] = [];

  constructor(keyspace: number) {
    super();
    this.#key = `${u16Key(keyspace)}d`;
  }

  add(key: ByteString, revision: Revision): void {
    if (this.until === 0) return;
    const low = shortened(key);
    this.#spans.push({ low, high: low, revision });
    this.dirty = true;
  }

  /** Whether a key in [from, to) may have been deleted at `first` or later. */
  mayInclude(from: ByteString, to: ByteString | undefined, first: Revision): boolean {
    const start = shortened(from);
    return this.#spans.some(
      ({ low, high, revision }) =>
        revision >= first && high >= start && (to === undefined || low < to),
    );
  }

  /** Joins the neighbours with the longest common prefix, which keeps unrelated keys apart. */
  shrink(): void {
    const sorted = this.#spans
      .filter(({ revision }) => revision >= this.since)
      .sort((x, y) => Number(x.low > y.low) - Number(x.low < y.low));
    const spans = joined(sorted, (span, last) => span.low <= last.high);
    const closest = spans
      .slice(1)
      .map((span, i) => ({ span, common: commonLength(spans[i]!.high, span.low) }))
      .sort((x, y) => x.common - y.common)
      .slice(SPANS_MAX - 1);
    const joining = new Set(closest.map(({ span }) => span));
    this.#spans = joined(spans, (span) => joining.has(span));
  }

  get table(): number {
    return Table.Keyspaces;
  }

  checkpointKey(): ByteString {
    return this.#key;
  }

  encode(writer: BinaryWriter): void {
    writer.f64(this.since).f64(this.until);
    for (const { low, high, revision } of this.#spans)
      writer.byteString(low).byteString(high).f64(revision);
  }

  decode(reader: BinaryReader): this {
    this.since = reader.f64();
    this.until = reader.f64();
    while (reader.remaining > 0) {
      this.#spans.push({
        low: reader.byteString(),
        high: reader.byteString(),
        revision: reader.f64(),
      });
    }
    return this;
  }
}

/** Copies, because a slice would keep the whole key in memory. */
const shortened = (key: ByteString): ByteString =>
  key.length > KEY_BYTES_MAX ? toByteString(fromByteString(key.slice(0, KEY_BYTES_MAX))) : key;

function joined(sorted: readonly Span[], joins: (span: Span, last: Span) => boolean): Span[] {
  const spans: Span[] = [];
  for (const span of sorted) {
    const last = spans.at(-1);
    if (last === undefined || !joins(span, last)) spans.push(span);
    else {
      if (span.high > last.high) last.high = span.high;
      last.revision = Math.max(last.revision, span.revision);
    }
  }
  return spans;
}

function commonLength(x: ByteString, y: ByteString): number {
  let length = 0;
  while (length < x.length && x[length] === y[length]) length++;
  return length;
}
