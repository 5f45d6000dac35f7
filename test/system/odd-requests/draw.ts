import { createHash } from 'node:crypto';

const around = (bound: bigint): bigint[] => [bound - 1n, bound, bound + 1n];
const POWERS = [0, 7, 8, 14, 16, 31, 32, 40, 52, 53, 63, 64].map((bits) => 2n ** BigInt(bits));
/** Seconds overflow when they become milliseconds or nanoseconds. */
const SCALED = [2n ** 52n / 1000n, 2n ** 53n / 1000n, 2n ** 63n / 1000n, 9_000_000_000n];

/** Each bound, with the integers on both sides of it. */
export const INTEGERS: readonly bigint[] = [
  ...[...POWERS, ...SCALED],
  ...[-1n, -(2n ** 31n), -(2n ** 53n), -(2n ** 63n)],
].flatMap(around);

const lengths = (...bounds: bigint[]): number[] => bounds.flatMap(around).map(Number);
const SHORT = lengths(1n, 32n, 64n, 128n, 256n);
const LONG = lengths(512n, 1024n, 4096n, 16_384n, 65_536n);
/** The limits of Consul's values, and of a request of ZooKeeper, etcd and Redis. */
const HUGE = lengths(2n ** 19n, 2n ** 20n, 3n * 2n ** 19n, 2n ** 22n);
const CHARACTERS = [...'xxx9/ *"\0\n\xb5\xfe\xff'];

/** The choices of one protocol in one round. */
export class Draw {
  #bytes: Buffer;
  #at = 0;
  #isInLongList = false;

  constructor(seed: string) {
    this.#bytes = createHash('sha512').update(seed).digest();
  }

  below(end: number): number {
    if (this.#at === this.#bytes.length) {
      this.#bytes = createHash('sha512').update(this.#bytes).digest();
      this.#at = 0;
    }
    this.#at += 4;
    return this.#bytes.readUInt32LE(this.#at - 4) % end;
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }

  /** Most fields must be ordinary, or no request would be accepted. */
  mostly<T>(usual: readonly T[], odd: () => T): T {
    return this.oneIn(5) ? odd() : this.pick(usual);
  }

  integer = (): bigint => this.pick(INTEGERS);

  count = (): number => this.pick(SHORT);

  text = (): string => {
    const sizes = this.oneIn(400) ? HUGE : this.oneIn(5) ? LONG : SHORT;
    return this.pick(CHARACTERS).repeat(this.pick(this.#isInLongList ? SHORT : sizes));
  };

  /** The items of a long list are short, which bounds the size of a request. */
  list<T>(item: () => T): T[] {
    if (this.#isInLongList || !this.oneIn(20)) {
      return Array.from({ length: 1 + this.below(2) }, item);
    }
    this.#isInLongList = true;
    const items = Array<T>(this.count()).fill(item());
    this.#isInLongList = false;
    return items;
  }
}
