import type { ByteString } from '@lockstep/model';

/** Any script may be an attempt: many lock libraries give up after EXISTS, without a write. */
export const SCRIPTS = new Set(['eval', 'evalsha', 'fcall']);
/** Bounds the search for NX, and for the owner among a script's arguments. */
const WORDS_MAX = 16;

/** The words that may name the owner; undefined if the command cannot be an attempt. */
export function ownerWords(name: string, argv: readonly ByteString[]): ByteString[] | undefined {
  if (SCRIPTS.has(name)) {
    const from = 3 + Number(argv[2]);
    return argv.slice(from, from + WORDS_MAX);
  }
  if (name === 'set' && !argv.slice(3, WORDS_MAX).some((word) => /^nx$/i.test(word))) {
    return undefined;
  }
  if (name === 'set' || name === 'setnx' || name === 'msetnx') return argv.slice(2, 3);
  if (name === 'hsetnx') return argv.slice(2, 4);
  return name === 'lock|acquire' || name === 'lock|hold' ? argv.slice(3, 4) : undefined;
}

export const isNumber = (word: ByteString): boolean => /^[\d.-]+$/.test(word);

/** The longest word that is not a number. A TTL or a timestamp does not identify a client. */
export function claimantIn(words: readonly ByteString[]): ByteString {
  const names = words.filter((word) => !isNumber(word));
  return names.reduce((longest, word) => (word.length > longest.length ? word : longest), '');
}
