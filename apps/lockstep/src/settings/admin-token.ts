import { LockstepError } from '@lockstep/model';
import type { Settings } from './settings.ts';
import { readTextFile } from './text-file.ts';

const VARIABLE = 'LOCKSTEP_ADMIN_TOKEN';
/** Wrong guesses are not slowed down, so the token itself has to withstand them. */
const LENGTH_MIN = 16;

/**
 * The admin token: from the file, or else from the variable. It is kept out of `Settings`, which
 * commands print. Throws INVALID_OPTION, and never shows the token.
 */
export function readAdminToken(
  settings: Settings,
  environment: Readonly<Record<string, string | undefined>>,
  warn: (text: string) => void,
): string | undefined {
  const path = settings['admin-token-file'];
  const variable = environment[VARIABLE]?.trim();
  if (path === '') {
    if (variable === '') warn(`${VARIABLE} is empty, so this member has no admin token.`);
    return variable ? checked(VARIABLE, variable) : undefined;
  }
  const text = readTextFile('--admin-token-file', path).trim();
  if (variable && variable !== text) warn(`${VARIABLE} is ignored: --admin-token-file is set.`);
  return checked(`--admin-token-file ${path}`, text);
}

/** The token of another port, by the same rules. */
export function readTokenFile(flag: string, path: string): string {
  return checked(`${flag} ${path}`, readTextFile(flag, path).trim());
}

function checked(place: string, token: string): string {
  if (/^[ -~]+$/.test(token) && token.length >= LENGTH_MIN) return token;
  const why =
    `it must be one line of at least ${LENGTH_MIN} ASCII characters; ` +
    'create one with: openssl rand -hex 32';
  throw new LockstepError('INVALID_OPTION', place, 'the token', why);
}
