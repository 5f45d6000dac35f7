import { BinaryFormatError, type Index, UnknownFormatError } from '@lockstep/model';
import { type Cipher, DecryptionError } from '../encryption/age.ts';
import {
  decodeLogPages,
  decodePiece,
  parseAnyPieceName,
  parsePieceName,
  parseTimeline,
  readSummary,
  type StoredEntry,
  type Summary,
} from '../format/index.ts';
import {
  isRefusal,
  readsAny,
  type StoredFile,
  type Target,
  TargetError,
} from '../target/target.ts';
import { HeldBytes } from './held-bytes.ts';
import { endOf, type Piece, type Point, type Timeline, timelinesOf } from './timeline.ts';

/** Small pieces are fetched side by side, because each request to S3 takes tens of ms. */
const AHEAD_PIECES = 16;
const AHEAD_BYTES = 32 * 1024 * 1024;

export interface LogPiece {
  readonly summary: Summary;
  readonly entries: readonly StoredEntry[];
}

/**
 * An archive as one listing found it. A piece is checked in full before any of it is returned.
 * Reading a damaged piece returns undefined, and adds it to `damaged`.
 */
export class Archive {
  readonly target: Target;
  readonly timelines: readonly Timeline[];
  /** What is wrong with each piece, by name. */
  readonly damaged = new Map<string, string>();
  /** The names of the pieces that were read to the end. */
  readonly checked = new Set<string>();
  /** The names of the pieces that were read without encryption although a key was given. */
  readonly plain = new Set<string>();
  onBytes: (count: number) => void = () => {};
  readonly #decrypt: Cipher | undefined;
  readonly #unknown: readonly string[];

  private constructor(target: Target, files: StoredFile[], decrypt: Cipher | undefined) {
    this.target = target;
    this.timelines = timelinesOf(files);
    this.#unknown = files.flatMap(({ name }) => (parsePieceName(name) ? [] : name));
    this.#decrypt = decrypt;
  }

  static async open(target: Target, decrypt?: Cipher): Promise<Archive> {
    const archive = new Archive(target, await target.list(''), decrypt);
    if (archive.timelines.length === 0) {
      throw new Error(`${target.url} holds no backup; name the place that --backup-to named`);
    }
    return archive;
  }

  /** `cluster` is a cluster id or a timeline's name. It is needed if there are several. */
  timeline(cluster?: string): Timeline {
    const wanted = cluster?.trim().toLowerCase();
    const found = this.timelines.filter(
      ({ name }) => wanted === undefined || name === wanted || name.startsWith(`${wanted}-`),
    );
    if (found.length === 1) return found[0]!;
    const holds = found.length === 0 ? `no cluster ${cluster}` : 'several clusters';
    const names = (found.length === 0 ? this.timelines : found).map(({ name }) => name).join(', ');
    throw new Error(
      `${this.target.url} holds ${holds}; pass --cluster with one of these, oldest first: ` +
        `${names}; if another member is restored already, pass the flags that its restore printed`,
    );
  }

  /** A file that is named like a piece after `index`, but not as this version names one. */
  unknownAfter(timeline: Timeline, index: Index): string | undefined {
    const begunMs = (name: string): number => parseTimeline(name)!.begunMs;
    return this.#unknown.find((name) => {
      const piece = parseAnyPieceName(name);
      if (piece === undefined) return false;
      if (piece.timeline === timeline.name) return piece.last > index;
      return begunMs(piece.timeline) > begunMs(timeline.name);
    });
  }

  /** The highest revision in any piece's name. See `confirmHighest`. */
  get highest(): Point {
    return endOf(this.#highestFirst()[0]!);
  }

  /**
   * The highest revision of any cluster that a piece's header confirms: a successor's tokens must
   * not be repeated either. `unconfirmed` is the piece with the highest name, if that is another.
   */
  async confirmHighest(): Promise<{ highest?: Point; unconfirmed: Piece | undefined }> {
    let unconfirmed: Piece | undefined;
    for (const piece of this.#highestFirst()) {
      try {
        await readSummary(piece.name, this.target.get(piece.name));
        return { highest: endOf(piece), unconfirmed };
      } catch (error) {
        const isUnreadable =
          error instanceof BinaryFormatError ||
          error instanceof UnknownFormatError ||
          (await this.#isOnlyRefused(piece, error));
        if (!isUnreadable && !(error instanceof TargetError && error.fault === 'missing'))
          throw error;
        unconfirmed ??= piece;
      }
    }
    return { unconfirmed };
  }

  #highestFirst(): Piece[] {
    const pieces = this.timelines.flatMap(({ snapshots, logs }) => [...snapshots, ...logs]);
    return pieces.sort((a, b) => a.revision - b.revision).reverse();
  }

  /** The timeline without the pieces that were found damaged so far. */
  intact({ name, snapshots, logs }: Timeline): Timeline {
    const isIntact = (piece: Piece): boolean => !this.damaged.has(piece.name);
    return { name, snapshots: snapshots.filter(isIntact), logs: logs.filter(isIntact) };
  }

  describeDamage(name: string): string {
    return `${this.target.url}/${name} is damaged: ${this.damaged.get(name)}`;
  }

  /** Needs no key. */
  summary(piece: Piece): Promise<Summary | undefined> {
    return this.#judged(piece, () => readSummary(piece.name, this.target.get(piece.name)));
  }

  snapshot(piece: Piece): Promise<{ summary: Summary; content: HeldBytes } | undefined> {
    return this.#decoded(piece, this.target.get(piece.name), async (content, summary) => ({
      content: await HeldBytes.of(content),
      summary: summary(),
    }));
  }

  /** Reads log pieces in order. */
  async *logs(pieces: readonly Piece[]): AsyncGenerator<[Piece, LogPiece | undefined]> {
    const abandoned = new AbortController();
    const fetching: Promise<Uint8Array[]>[] = [];
    let [next, aheadBytes] = [0, 0];
    try {
      for (const piece of pieces) {
        while (next < pieces.length && fetching.length < AHEAD_PIECES && aheadBytes < AHEAD_BYTES) {
          const { name, size } = pieces[next++]!;
          fetching.push(collect(this.target.get(name, AbortSignal.any([abandoned.signal]))));
          // Its turn reports the error.
          fetching.at(-1)!.catch(() => {});
          aheadBytes += size;
        }
        aheadBytes -= piece.size;
        const log = await this.#decoded(
          piece,
          later(fetching.shift()!),
          async (content, summary) => ({
            entries: (await collect(decodeLogPages(piece, content))).flat(),
            summary: summary(),
          }),
        );
        yield [piece, log];
      }
    } finally {
      abandoned.abort();
    }
  }

  #decoded<T>(
    piece: Piece,
    stored: AsyncIterable<Uint8Array>,
    read: (content: AsyncIterable<Uint8Array>, summary: () => Summary) => Promise<T>,
  ): Promise<T | undefined> {
    let summary: Summary | undefined;
    const needsKey = (advice: string): Error => {
      const keys = summary!.recipients.join(' or ');
      return new Error(`${this.target.url}/${piece.name} is encrypted to ${keys}; ${advice}`);
    };
    const content = decodePiece(piece.name, this.#counted(stored), (found) => {
      summary = found;
      if (found.recipients.length === 0) return undefined;
      if (this.#decrypt === undefined)
        throw needsKey('pass --decrypt-with and the file of its secret key');
      return this.#decrypt;
    });
    return this.#judged(piece, async () => {
      const result = await read(content, () => summary!).catch((error: unknown) => {
        const isWrongKey = error instanceof DecryptionError && error.fault === 'wrong key';
        throw isWrongKey ? needsKey('--decrypt-with names the wrong key') : error;
      });
      this.checked.add(piece.name);
      if (this.#decrypt && summary!.recipients.length === 0) this.plain.add(piece.name);
      return result;
    });
  }

  async *#counted(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of bytes) {
      this.onBytes(chunk.length);
      yield chunk;
    }
  }

  /** If other pieces are refused too, the credentials are at fault and nothing is damaged. */
  async #isOnlyRefused(piece: Piece, error: unknown): Promise<boolean> {
    if (!isRefusal(error)) return false;
    const { snapshots, logs } = this.timeline(piece.timeline);
    const others = [...logs.slice(-1), ...snapshots.slice(-2)].map(({ name }) => name);
    return readsAny(
      this.target,
      others.filter((name) => name !== piece.name),
    );
  }

  async #judged<T>(piece: Piece, read: () => Promise<T>): Promise<T | undefined> {
    try {
      return await read();
    } catch (error) {
      if (error instanceof UnknownFormatError) throw fromNewerVersion(piece, error);
      if (error instanceof TargetError && error.fault === 'missing') {
        this.damaged.set(piece.name, 'it was deleted while the archive was read');
      } else if (
        error instanceof BinaryFormatError ||
        error instanceof DecryptionError ||
        (await this.#isOnlyRefused(piece, error))
      ) {
        this.damaged.set(piece.name, (error as Error).message);
      } else throw error;
      return undefined;
    }
  }
}

export const fromNewerVersion = (piece: Piece, { message }: Error): Error =>
  new Error(`a newer version of Lockstep wrote ${piece.name} (${message}); use that version`);

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

async function* later<T>(items: Promise<T[]>): AsyncGenerator<T> {
  yield* await items;
}
