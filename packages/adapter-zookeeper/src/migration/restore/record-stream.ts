import adler32 from 'adler-32';
import { JuteError, JuteReader } from '../../wire/jute.ts';

/** A snapshot or log file is not what ZooKeeper wrote. The message says how. */
export class DamageError extends Error {
  override name = 'DamageError';
}

/** Continues an Adler-32, ZooKeeper's checksum. The initial value is 1. */
export const adler = (bytes: Uint8Array, sum = 1): number => adler32.buf(bytes, sum) >>> 0;

/** No record is this long, so more input will not repair a damaged length. */
const RECORD_BYTES_MAX = 512 * 1024 * 1024;

/** Reads jute records from a file of any size, and keeps the checksum of what it has read. */
export class RecordStream {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #buffer = Buffer.alloc(0);
  #at = 0;
  /** Length and checksum of the input before the buffer. */
  #passed = 0;
  #passedSum = 1;

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  get offset(): number {
    return this.#passed + this.#at;
  }

  get checksum(): number {
    return adler(this.#buffer.subarray(0, this.#at), this.#passedSum);
  }

  /**
   * The next record, or undefined when the input ends within it. `parse` runs again after more
   * input has arrived, so it must have no effects.
   */
  async next<T>(parse: (reader: JuteReader) => T): Promise<T | undefined> {
    do {
      const reader = new JuteReader(this.#buffer, this.#at);
      try {
        const record = parse(reader);
        this.#at = this.#buffer.length - reader.remaining;
        return record;
      } catch (error) {
        if (!(error instanceof JuteError)) throw error;
      }
    } while (await this.#fill());
    return undefined;
  }

  /** Like `next`, but throws DamageError if the input ends. */
  async read<T>(parse: (reader: JuteReader) => T): Promise<T> {
    const record = await this.next(parse);
    if (record === undefined) throw new DamageError(`it ends in the record at byte ${this.offset}`);
    return record;
  }

  async *rest(): AsyncGenerator<Uint8Array> {
    yield this.#buffer.subarray(this.#at);
    for (let chunk = await this.#chunks.next(); !chunk.done; chunk = await this.#chunks.next()) {
      yield chunk.value;
    }
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }

  /** At least doubles the unread input, so that a long record is not parsed too often. */
  async #fill(): Promise<boolean> {
    const kept = this.#buffer.subarray(this.#at);
    if (kept.length > RECORD_BYTES_MAX) return false;
    const parts: Uint8Array[] = [kept];
    for (let added = 0; added <= kept.length;) {
      const chunk = await this.#chunks.next();
      if (chunk.done) break;
      parts.push(chunk.value);
      added += chunk.value.length;
    }
    if (parts.length === 1) return false;
    this.#passedSum = this.checksum;
    this.#passed += this.#at;
    this.#buffer = Buffer.concat(parts);
    this.#at = 0;
    return true;
  }
}
