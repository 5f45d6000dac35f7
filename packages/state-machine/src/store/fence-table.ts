import { type BinaryWriter, type ByteString, NameMap, type Token } from '@lockstep/model';
import { SystemRow, Table } from '../records/checkpoint-rows.ts';
import { OrderedMap } from '../records/ordered-map.ts';

export class FenceRow extends SystemRow {
  readonly resource: ByteString;
  token: Token;

  constructor(resource: ByteString, token: Token) {
    super();
    this.resource = resource;
    this.token = token;
  }

  get sizeBytes(): number {
    return FENCE_OVERHEAD_BYTES + this.resource.length;
  }

  get table(): number {
    return Table.Fences;
  }

  checkpointKey(): ByteString {
    return this.resource;
  }

  encode(writer: BinaryWriter): void {
    writer.f64(this.token);
  }
}

/** Bytes that a high-water mark counts against the quota, in addition to its name. */
const FENCE_OVERHEAD_BYTES = 64;

/** The highest token that each resource has seen. It outlives locks; only a command removes it. */
export class FenceTable {
  readonly #rows = new NameMap<FenceRow>();
  readonly #ordered = new OrderedMap<FenceRow>();
  liveBytes = 0;

  get size(): number {
    return this.#rows.size;
  }

  get(resource: ByteString): FenceRow | undefined {
    return this.#rows.get(resource);
  }

  all(): Iterable<FenceRow> {
    return this.#rows.values();
  }

  add(row: FenceRow): void {
    this.#rows.set(row.resource, row);
    this.#ordered.set(row.resource, row);
    this.liveBytes += row.sizeBytes;
  }

  remove(row: FenceRow): void {
    this.#rows.delete(row.resource);
    this.#ordered.delete(row.resource);
    this.liveBytes -= row.sizeBytes;
  }

  visit(
    each: (resource: ByteString, token: Token) => boolean | undefined,
    from: ByteString = '',
  ): void {
    this.#ordered.scan(from, undefined, (resource, row) => each(resource, row.token));
  }
}
