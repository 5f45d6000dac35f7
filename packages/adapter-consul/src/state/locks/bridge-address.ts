import type { ByteString } from '@lockstep/model';
import type { Misspelling, PlaceAddress } from '@lockstep/state-machine';
import { LOCK_SUFFIX } from './recognize.ts';

/** Consul's clients drop a leading slash, and the server redirects those that do not. */
const withoutFirstSlash = (key: ByteString): ByteString => key.replace(/^\//, '');

function misspellingOf(location: ByteString, suffix: string): Misspelling | undefined {
  const segments = location.split('/');
  const instead = segments.filter((one) => !/^\.{0,2}$/.test(one)).join('/');
  if (location.startsWith('/')) return { why: "Consul's clients drop the first slash", instead };
  if (/\/\/|(^|\/)\.\.?(\/|$)/.test(location + suffix)) {
    const why = "Consul redirects a key with '//', '.' or '..' to another key";
    return segments.includes('..') ? { why } : { why, instead };
  }
  if (location.endsWith('/')) {
    const why = `a final slash names a folder, and \`consul lock\` takes NAME${LOCK_SUFFIX}`;
    return { why, instead, mayBeMeant: true };
  }
  if (!location.endsWith(LOCK_SUFFIX)) return undefined;
  const why = `a key that ends with ${LOCK_SUFFIX} is bridged by the name before that ending`;
  return { why, instead: location.slice(0, -LOCK_SUFFIX.length) };
}

const addressOf = (suffix: string): PlaceAddress => ({
  normalize: withoutFirstSlash,
  usage: (location) => ({ what: 'key', key: location + suffix }),
  misspelling: (location) => misspellingOf(location, suffix),
});

export const namedAddress: PlaceAddress = {
  ...addressOf(LOCK_SUFFIX),
  suffix: LOCK_SUFFIX,
  defaultLocation: withoutFirstSlash,
};

export const keyAddress: PlaceAddress = addressOf('');
