import type { Secrets } from '@lockstep/listener';
import { followSecrets, readSecretLines, type SettingsLog } from './secret-file.ts';

const FLAG = '--redis-password-file';

/** Throws INVALID_OPTION. */
export function followPasswordFile(path: string, log: SettingsLog): Secrets {
  const read = (): string[] => {
    const passwords = readSecretLines(FLAG, path);
    for (const password of passwords) {
      const warning = passwordWarning(`The password in ${path}`, password);
      if (warning !== undefined) log.warn(warning);
    }
    return passwords;
  };
  return followSecrets(FLAG, path, read, log);
}

/** Why a password is probably not the one that was meant. The warning never shows it. */
export function passwordWarning(origin: string, password: string): string | undefined {
  if (password === '') return `${origin} is empty, so Redis clients need no password.`;
  if (/^\$(\{\w+([:?-].*)?\}|\(\w+\)|[A-Z_][A-Z0-9_]*)$/.test(password)) {
    return (
      `${origin} looks like a variable, but is used as typed. ` +
      'Set LOCKSTEP_REDIS_PASSWORD or use --redis-password-file instead.'
    );
  }
  if (password !== password.trim()) {
    return `${origin} begins or ends with white space, which is part of the password.`;
  }
  if (/^(["'“‘„]).*["'”’“]$/.test(password)) {
    return `${origin} is enclosed in quotation marks, which are part of the password.`;
  }
  return undefined;
}
