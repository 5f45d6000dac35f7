import type { ByteString } from '@lockstep/model';

/** The options that lock clients send, in both cases. */
const AS_TYPED = new Map<ByteString, string>();
for (const word of ['NX', 'PX', 'EX', 'FENCE', 'BLOCK', 'SESSION', 'TOKEN']) {
  AS_TYPED.set(word, word).set(word.toLowerCase(), word);
}

/** The argument in upper case. Converting it costs more than the rest of parsing an option. */
export const keyword = (argument: ByteString): string =>
  AS_TYPED.get(argument) ?? argument.toUpperCase();
