import type { Secrets } from '@lockstep/listener';
import { LockstepError } from '@lockstep/model';
import { followSecrets, readSecretLines, type SettingsLog } from './secret-file.ts';
import type { Settings } from './settings.ts';

const VARIABLE = 'LOCKSTEP_ADMIN_TOKEN';
/** Wrong guesses are not rate-limited, so the token must be long enough to resist them. */
const LENGTH_MIN = 16;

/**
 * The admin token: from the file, or else from the variable. It is kept out of `Settings`, which
 * commands print. Throws INVALID_OPTION, and never shows the token.
 */
export function openAdminToken(
  settings: Settings,
  environment: Readonly<Record<string, string | undefined>>,
  log: SettingsLog,
): string | Secrets | undefined {
  const path = settings['admin-token-file'];
  const variable = environment[VARIABLE]?.trim();
  if (path === '') {
    if (variable === '') log.warn(`${VARIABLE} is empty, so this member has no admin token.`);
    return variable ? checked(VARIABLE, variable) : undefined;
  }
  const tokens = followTokenFile('--admin-token-file', path, log);
  if (variable && !tokens.latest.includes(variable)) {
    log.warn(`${VARIABLE} is ignored: --admin-token-file is set.`);
  }
  return tokens;
}

/** Follows the token file of any port, with the same rules as for the admin token. */
export function followTokenFile(flag: string, path: string, log: SettingsLog): Secrets {
  const read = (): string[] =>
    readSecretLines(flag, path).map((line) => checked(`${flag} ${path}`, line.trim()));
  return followSecrets(flag, path, read, log);
}

function checked(origin: string, token: string): string {
  if (/^[ -~]+$/.test(token) && token.length >= LENGTH_MIN) return token;
  const why =
    `it must be one line of at least ${LENGTH_MIN} ASCII characters; ` +
    'create one with: openssl rand -hex 32';
  throw new LockstepError('INVALID_OPTION', origin, 'the token', why);
}
