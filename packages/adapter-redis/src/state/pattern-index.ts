import type { ByteString } from '@lockstep/model';

/** Bounds the look-ups for one channel. */
const HEAD_BYTES_MAX = 128;

/** What a pattern has before its first wildcard. */
const headOf = (pattern: ByteString): ByteString =>
  pattern.slice(0, HEAD_BYTES_MAX).split(/[*?[\\]/, 1)[0]!;

/** Finds the patterns that can match a channel, without visiting those of other prefixes. */
export class PatternIndex {
  /** By the length of the head, then by the head. */
  readonly #patterns = new Map<number, Map<ByteString, Set<ByteString>>>();

  constructor(patterns: Iterable<ByteString>) {
    for (const pattern of patterns) this.add(pattern);
  }

  add(pattern: ByteString): void {
    const head = headOf(pattern);
    const heads = this.#patterns.get(head.length) ?? new Map<ByteString, Set<ByteString>>();
    heads.set(head, (heads.get(head) ?? new Set<ByteString>()).add(pattern));
    this.#patterns.set(head.length, heads);
  }

  delete(pattern: ByteString): void {
    const head = headOf(pattern);
    const heads = this.#patterns.get(head.length);
    const patterns = heads?.get(head);
    if (patterns?.delete(pattern) && patterns.size === 0) heads!.delete(head);
    if (heads?.size === 0) this.#patterns.delete(head.length);
  }

  *candidates(channel: ByteString): Generator<ByteString> {
    for (const [length, heads] of this.#patterns) yield* heads.get(channel.slice(0, length)) ?? [];
  }
}
