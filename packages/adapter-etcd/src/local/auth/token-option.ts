import { createPrivateKey, createPublicKey, createSecretKey, type KeyObject } from 'node:crypto';
import { decodeText, readSettingFile } from '@lockstep/listener';
import { LockstepError, millisecondsOf, parseGoDuration } from '@lockstep/model';
import type { JwtOptions } from './jwt-tokens.ts';

const ACCEPTED = "accepts 'simple' or 'jwt,sign-method=METHOD,priv-key=FILE,pub-key=FILE,ttl=10m'";
const METHOD = /^(?:(?:RS|PS|ES|HS)(?:256|384|512)|EdDSA)$/;
const TTL_DEFAULT = '5m';

/**
 * Parses etcd's `--auth-token` and reads the keys. Returns undefined for simple tokens. Throws
 * INVALID_OPTION.
 */
export function parseTokenOption(text: string): JwtOptions | undefined {
  const [kind, ...pairs] = text.split(',');
  const wrong = (why: string): LockstepError =>
    new LockstepError('INVALID_OPTION', '--auth-token', `'${text}'`, why);
  if (kind === 'simple' && pairs.length === 0) return undefined;
  if (kind !== 'jwt') throw wrong(ACCEPTED);
  const given = new Map<string, string>();
  for (const pair of pairs) {
    const [name, value, ...more] = pair.split('=');
    if (value === undefined || more.length > 0 || given.has(name!)) throw wrong(ACCEPTED);
    given.set(name!, value);
  }
  const method = given.get('sign-method') ?? '';
  if (!METHOD.test(method)) throw wrong('accepts a sign-method such as RS256, ES256 or HS256');
  const ttl = parseGoDuration(given.get('ttl') ?? TTL_DEFAULT);
  if (ttl === undefined || ttl < 0n) throw wrong('accepts a ttl such as 90s, 10m or 1h30m');
  try {
    return {
      method,
      ttlMs: millisecondsOf(ttl),
      ...keys(method, given.get('priv-key'), given.get('pub-key')),
    };
  } catch (error) {
    throw wrong((error as Error).message);
  }
}

function keys(
  method: string,
  privateFile: string | undefined,
  publicFile: string | undefined,
): { signingKey: KeyObject | undefined; checkingKey: KeyObject } {
  if (method.startsWith('HS')) {
    if (privateFile === undefined)
      throw new Error('needs the secret in priv-key for the HS sign methods');
    const secret = createSecretKey(readSettingFile(privateFile));
    if (secret.symmetricKeySize === 0) throw new Error('the priv-key file is empty');
    return { signingKey: secret, checkingKey: secret };
  }
  const signingKey = privateFile && createPrivateKey(decodeText(readSettingFile(privateFile)));
  const stated = publicFile && createPublicKey(decodeText(readSettingFile(publicFile)));
  const derived = signingKey && createPublicKey(signingKey);
  if (stated && derived && !stated.equals(derived)) {
    throw new Error('pub-key does not match priv-key');
  }
  const checkingKey = stated || derived;
  if (!checkingKey) throw new Error('accepts a priv-key, a pub-key or both');
  return { signingKey: signingKey || undefined, checkingKey };
}
