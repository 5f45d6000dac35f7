import { getCiphers } from 'node:tls';
import { LockstepError } from '@lockstep/model';
import { parseList } from './option-value.ts';

/** The TLS 1.3 suites are all strong, so they stay enabled whatever the flag lists. */
const OF_TLS_1_3 = ['TLS_AES_128_GCM_SHA256', 'TLS_AES_256_GCM_SHA384'].concat(
  'TLS_CHACHA20_POLY1305_SHA256',
);

/** etcd still accepts these and old lists contain them, but OpenSSL has dropped them. */
const BROKEN = /^TLS_(ECDHE_(RSA|ECDSA)|RSA)_WITH_(RC4_128|3DES_EDE_CBC)_SHA$/;

/**
 * The suites of `--cipher-suites` by their OpenSSL names; undefined if the list is empty. Throws
 * INVALID_OPTION for a suite that OpenSSL lacks.
 */
export function cipherSuites(
  list: string,
  warn: (text: string) => void = () => {},
): string | undefined {
  const names = parseList(list);
  if (names.length === 0) return undefined;
  const known = getCiphers();
  const older = names.filter((name) => !OF_TLS_1_3.includes(name) && !BROKEN.test(name));
  const broken = names.filter((name) => BROKEN.test(name));
  if (broken.length > 0) {
    warn(`--cipher-suites: RC4 and 3DES are not offered, so this ignores ${broken.join(', ')}.`);
  }
  for (const name of older) {
    if (known.includes(libraryName(name).toLowerCase())) continue;
    throw new LockstepError('INVALID_OPTION', '--cipher-suites', `'${name}'`, 'no such suite');
  }
  return [...OF_TLS_1_3, ...older.map(libraryName)].join(':');
}

/** OpenSSL calls `TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256` `ECDHE-RSA-AES128-GCM-SHA256`. */
function libraryName(name: string): string {
  return name
    .replace(/^TLS_(RSA_WITH_)?/, '')
    .replace('_WITH_', '_')
    .replace(/AES_(\d+)_(CBC_)?/, 'AES$1_')
    .replace(/(CHACHA20_POLY1305)_SHA256$/, '$1')
    .replaceAll('_', '-');
}
