import { LockstepError } from '@lockstep/model';
import { readTextFile } from './text-file.ts';

/** The one line of a password file, without its line end. Throws INVALID_OPTION. */
export function readPasswordFile(place: string, path: string): string {
  const lines = readTextFile(place, path)
    .split('\n')
    .filter((line) => line.trim() !== '');
  if (lines.length === 1) return lines[0]!;
  const why = `the file has ${lines.length} lines of text; it must hold only the password`;
  throw new LockstepError('INVALID_OPTION', place, `'${path}'`, why);
}

/** Why a password is probably not the one that was meant. The warning never shows it. */
export function passwordWarning(place: string, password: string): string | undefined {
  if (password === '') return `${place} is empty, so Redis clients need no password.`;
  if (/^\$(\{\w+([:?-].*)?\}|\(\w+\)|[A-Z_][A-Z0-9_]*)$/.test(password)) {
    return (
      `${place} looks like a variable, but is used as typed. ` +
      'Set LOCKSTEP_REDIS_PASSWORD or use --redis-password-file instead.'
    );
  }
  if (password !== password.trim()) {
    return `${place} begins or ends with white space, which is part of the password.`;
  }
  if (/^(["'“‘„]).*["'”’“]$/.test(password)) {
    return `${place} is enclosed in quotation marks, which are part of the password.`;
  }
  return undefined;
}
