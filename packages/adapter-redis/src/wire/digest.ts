import type { ByteString } from '@lockstep/model';

/**
 * The digest of DIGEST and IFDEQ: 64-bit XXH3 with seed 0, from the xxHash project's
 * doc/xxhash_spec.md. Short texts use bigints. For long ones the inner loop uses 32-bit halves, so
 * that megabytes take milliseconds.
 */

const MASK = 0xffff_ffff_ffff_ffffn;
const PRIME32_1 = 0x9e3779b1n;
const PRIME32_2 = 0x85ebca77n;
const PRIME32_3 = 0xc2b2ae3dn;
const PRIME64_1 = 0x9e3779b185ebca87n;
const PRIME64_2 = 0xc2b2ae3d27d4eb4fn;
const PRIME64_3 = 0x165667b19e3779f9n;
const PRIME64_4 = 0x85ebca77c2b2ae63n;
const PRIME64_5 = 0x27d4eb2f165667c5n;
const PRIME_MX1 = 0x165667919e3779f9n;
const PRIME_MX2 = 0x9fb21c651e98df25n;

/** XXH3's default secret. */
const SECRET = Buffer.from(
  'b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671f' +
    'cb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c' +
    '3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8' +
    'a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364' +
    'eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e' +
    '2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e',
  'hex',
);

const secret64 = (at: number): bigint => SECRET.readBigUInt64LE(at);
const secret32 = (at: number): bigint => BigInt(SECRET.readUInt32LE(at));

/** 16 lower-case hex digits. */
export function digestOf(text: ByteString): ByteString {
  return hash(Buffer.from(text, 'latin1')).toString(16).padStart(16, '0');
}

function hash(bytes: Buffer): bigint {
  const { length } = bytes;
  if (length === 0) return avalanche64(secret64(56) ^ secret64(64));
  if (length <= 3) return hash1to3(bytes);
  if (length <= 8) return hash4to8(bytes);
  if (length <= 16) return hash9to16(bytes);
  if (length <= 128) return hash17to128(bytes);
  if (length <= 240) return hash129to240(bytes);
  return hashLong(bytes);
}

function avalanche64(value: bigint): bigint {
  let h = value ^ (value >> 33n);
  h = (h * PRIME64_2) & MASK;
  h ^= h >> 29n;
  h = (h * PRIME64_3) & MASK;
  return h ^ (h >> 32n);
}

function avalanche(value: bigint): bigint {
  const h = ((value ^ (value >> 37n)) * PRIME_MX1) & MASK;
  return h ^ (h >> 32n);
}

/** The two halves of a 128-bit product, folded into one. */
function multiplyFold(a: bigint, b: bigint): bigint {
  const product = a * b;
  return (product & MASK) ^ (product >> 64n);
}

function swapBytes(value: bigint): bigint {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(value);
  return bytes.readBigUInt64BE();
}

const rotateLeft = (value: bigint, bits: bigint): bigint =>
  ((value << bits) | (value >> (64n - bits))) & MASK;

function hash1to3(bytes: Buffer): bigint {
  const { length } = bytes;
  const [first, middle, last] = [bytes[0]!, bytes[length >> 1]!, bytes[length - 1]!];
  const combined = BigInt(((first << 16) | (middle << 24) | last | (length << 8)) >>> 0);
  return avalanche64(combined ^ secret32(0) ^ secret32(4));
}

function hash4to8(bytes: Buffer): bigint {
  const length = BigInt(bytes.length);
  const first = BigInt(bytes.readUInt32LE(0));
  const last = BigInt(bytes.readUInt32LE(bytes.length - 4));
  const keyed = (last + (first << 32n)) ^ secret64(8) ^ secret64(16);
  let h = keyed ^ rotateLeft(keyed, 49n) ^ rotateLeft(keyed, 24n);
  h = (h * PRIME_MX2) & MASK;
  h ^= (h >> 35n) + length;
  h = (h * PRIME_MX2) & MASK;
  return h ^ (h >> 28n);
}

function hash9to16(bytes: Buffer): bigint {
  const low = bytes.readBigUInt64LE(0) ^ secret64(24) ^ secret64(32);
  const high = bytes.readBigUInt64LE(bytes.length - 8) ^ secret64(40) ^ secret64(48);
  const sum = BigInt(bytes.length) + swapBytes(low) + high + multiplyFold(low, high);
  return avalanche(sum & MASK);
}

function mix16(bytes: Buffer, at: number, secretAt: number): bigint {
  return multiplyFold(
    bytes.readBigUInt64LE(at) ^ secret64(secretAt),
    bytes.readBigUInt64LE(at + 8) ^ secret64(secretAt + 8),
  );
}

function hash17to128(bytes: Buffer): bigint {
  const { length } = bytes;
  let sum = BigInt(length) * PRIME64_1;
  for (let i = (length - 1) >> 5; i >= 0; i--) {
    sum += mix16(bytes, 16 * i, 32 * i) + mix16(bytes, length - 16 * (i + 1), 32 * i + 16);
  }
  return avalanche(sum & MASK);
}

function hash129to240(bytes: Buffer): bigint {
  const { length } = bytes;
  let sum = BigInt(length) * PRIME64_1;
  for (let i = 0; i < 8; i++) sum += mix16(bytes, 16 * i, 16 * i);
  sum = avalanche(sum & MASK);
  for (let i = 8; i < length >> 4; i++) sum += mix16(bytes, 16 * i, 16 * (i - 8) + 3);
  sum += mix16(bytes, length - 16, 136 - 17);
  return avalanche(sum & MASK);
}

// ---- more than 240 bytes ------------------------------------------------------------------

const STRIPE_BYTES = 64;
/** The secret's offset advances by eight bytes per stripe. */
const STRIPES_PER_BLOCK = (192 - STRIPE_BYTES) / 8;
const SECRET_WORDS = wordsOf(SECRET);
const LAST_WORDS = wordsOf(SECRET.subarray(192 - STRIPE_BYTES - 7, 192 - 7));
/** Eight accumulators of 64 bits, each as a low and a high half. */
type Accumulators = Uint32Array;

function hashLong(bytes: Buffer): bigint {
  const { length } = bytes;
  const sums: Accumulators = new Uint32Array(16);
  [PRIME32_3, PRIME64_1, PRIME64_2, PRIME64_3, PRIME64_4, PRIME32_2, PRIME64_5, PRIME32_1].forEach(
    (prime, i) => {
      sums[2 * i] = Number(prime & 0xffff_ffffn);
      sums[2 * i + 1] = Number(prime >> 32n);
    },
  );
  const stripes = Math.floor((length - 1) / STRIPE_BYTES);
  const words = wordsOf(bytes.subarray(0, stripes * STRIPE_BYTES));
  for (let i = 0; i < stripes; i++) {
    const inBlock = i % STRIPES_PER_BLOCK;
    accumulate(sums, words, i * 16, SECRET_WORDS, inBlock * 2);
    if (inBlock === STRIPES_PER_BLOCK - 1) scramble(sums);
  }
  accumulate(sums, wordsOf(bytes.subarray(length - STRIPE_BYTES)), 0, LAST_WORDS, 0);
  return merge(sums, (BigInt(length) * PRIME64_1) & MASK);
}

function accumulate(
  sums: Accumulators,
  words: Uint32Array,
  at: number,
  secret: Uint32Array,
  secretAt: number,
): void {
  for (let i = 0; i < 16; i += 2) {
    const low = words[at + i]!;
    const high = words[at + i + 1]!;
    add(sums, i ^ 2, low, high);
    addProduct(
      sums,
      i,
      (low ^ secret[secretAt + i]!) >>> 0,
      (high ^ secret[secretAt + i + 1]!) >>> 0,
    );
  }
}

/** Adds 64 bits to the accumulator whose low half is at `i`. */
function add(sums: Accumulators, i: number, low: number, high: number): void {
  const sum = sums[i]! + low;
  sums[i] = sum;
  sums[i + 1] = sums[i + 1]! + high + (sum > 0xffff_ffff ? 1 : 0);
}

/** Adds the 64-bit product of two 32-bit numbers, by halves of 16 bits. */
function addProduct(sums: Accumulators, i: number, a: number, b: number): void {
  const [aLow, aHigh, bLow, bHigh] = [a & 0xffff, a >>> 16, b & 0xffff, b >>> 16];
  const bottom = aLow * bLow;
  const middle = aHigh * bLow + (bottom >>> 16);
  const cross = aLow * bHigh + (middle % 65_536);
  const high = aHigh * bHigh + Math.floor(middle / 65_536) + Math.floor(cross / 65_536);
  add(sums, i, (cross % 65_536) * 65_536 + (bottom & 0xffff), high);
}

const SCRAMBLE_PRIME = Number(PRIME32_1);

function scramble(sums: Accumulators): void {
  for (let i = 0; i < 16; i += 2) {
    const at = (192 - STRIPE_BYTES) / 4 + i;
    const low = (sums[i]! ^ (sums[i + 1]! >>> 15) ^ SECRET_WORDS[at]!) >>> 0;
    const high = sums[i + 1]! ^ SECRET_WORDS[at + 1]!;
    sums[i] = 0;
    sums[i + 1] = Math.imul(high, SCRAMBLE_PRIME);
    addProduct(sums, i, low, SCRAMBLE_PRIME);
  }
}

/** Reads little-endian words, regardless of the machine's byte order and of alignment. */
function wordsOf(bytes: Buffer): Uint32Array {
  const words = new Uint32Array(bytes.length / 4);
  for (let i = 0; i < words.length; i++) words[i] = bytes.readUInt32LE(4 * i);
  return words;
}

function merge(sums: Accumulators, start: bigint): bigint {
  const sum64 = (i: number) => (BigInt(sums[2 * i + 1]!) << 32n) | BigInt(sums[2 * i]!);
  let result = start;
  for (let i = 0; i < 4; i++) {
    const at = 11 + 16 * i;
    result += multiplyFold(sum64(2 * i) ^ secret64(at), sum64(2 * i + 1) ^ secret64(at + 8));
  }
  return avalanche(result & MASK);
}
