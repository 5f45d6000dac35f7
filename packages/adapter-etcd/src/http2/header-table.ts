import { HTTP2_LIMITS } from './limits.ts';
import { type Field, STATIC_TABLE } from './static-table.ts';

/** The overhead of each field (RFC 7541, section 4.1). */
export const FIELD_BYTES = 32;

/** HPACK's index space: the static table, then the dynamic table with its newest field first. */
export class HeaderTable {
  /** The oldest first. */
  readonly #fields: Field[] = [];
  #bytes = 0;
  #bytesMax: number = HTTP2_LIMITS.headerTableBytesMax;
  /** Changes whenever an index may refer to another field. */
  version = 0;

  at(index: number): Field | undefined {
    const { length } = STATIC_TABLE;
    return index <= length ? STATIC_TABLE[index - 1] : this.#fields.at(length - index);
  }

  add(field: Field): void {
    this.version += 1;
    this.#bytes += field[0].length + field[1].length + FIELD_BYTES;
    this.#fields.push(field);
    this.#evict();
  }

  resize(bytesMax: number): void {
    this.version += 1;
    this.#bytesMax = bytesMax;
    this.#evict();
  }

  #evict(): void {
    while (this.#bytes > this.#bytesMax) {
      const [name, value] = this.#fields.shift()!;
      this.#bytes -= name.length + value.length + FIELD_BYTES;
    }
  }
}
