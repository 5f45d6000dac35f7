/**
 * The code length of each byte and of EOS, as base-36 digits (RFC 7541, appendix B). The code is
 * canonical, so the lengths determine it.
 */
const LENGTHS =
  'dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6cad' +
  '67777777777777777777777878djde6f56565666577666567655677777fbedskm' +
  'kkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmnqqk' +
  'jmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrqu';
const LENGTH_MAX = 30;
const END = 256;

/** Bytes in the order of their codes. */
const SYMBOLS: number[] = [];
/** For each length: the first code, the number of codes, and their offset in SYMBOLS. */
const FIRST: number[] = [0];
const COUNT: number[] = [0];
const START: number[] = [0];
for (let length = 1, code = 0; length <= LENGTH_MAX; length++) {
  code *= 2;
  const symbols = [...LENGTHS].flatMap((digit, at) => (parseInt(digit, 36) === length ? at : []));
  FIRST.push(code);
  COUNT.push(symbols.length);
  START.push(SYMBOLS.length);
  SYMBOLS.push(...symbols);
  code += symbols.length;
}

/**
 * Decodes `source` from `from` to `to` into `target`, which needs 8 bytes for every 5. Returns the
 * decoded length, or -1 for invalid input.
 */
export function decodeHuffman(source: Buffer, from: number, to: number, target: Buffer): number {
  let size = 0;
  let code = 0;
  let length = 0;
  for (let at = from; at < to; at++) {
    const byte = source[at]!;
    for (let bit = 7; bit >= 0; bit--) {
      code = code * 2 + ((byte >> bit) & 1);
      length += 1;
      const offset = code - FIRST[length]!;
      if (offset >= COUNT[length]!) continue;
      const symbol = SYMBOLS[START[length]! + offset]!;
      if (symbol === END) return -1;
      target[size++] = symbol;
      code = 0;
      length = 0;
    }
  }
  // The last byte is padded with a prefix of the EOS code, which is all ones.
  return length < 8 && code === (1 << length) - 1 ? size : -1;
}
