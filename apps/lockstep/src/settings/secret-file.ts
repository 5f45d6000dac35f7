// Files with passwords, tokens and keys, which an operator replaces while the member runs.
import { Reloaded } from '@lockstep/listener';
import { LockstepError } from '@lockstep/model';
import { expandHome, isUndecoded, NOT_UTF8, readTextFile } from './text-file.ts';

export interface SettingsLog {
  info(text: string): void;
  warn(text: string): void;
}

/** The old secret and the new one. With more lines, it is probably another kind of file. */
const LINES_MAX = 2;
const COMMENT = /^\s*(#|(\/\/|;)\s)/;
const LOOK_MS = 1000;

/** The secrets of a file, one to a line. Throws INVALID_OPTION, and never shows a line. */
export function readSecretLines(origin: string, path: string): string[] {
  const refusal = (why: string) => new LockstepError('INVALID_OPTION', origin, `'${path}'`, why);
  const lines = readTextFile(origin, path).split('\n');
  if (lines.some(isUndecoded)) throw refusal(NOT_UTF8);
  const secrets = lines.filter((line) => line.trim() !== '');
  if (secrets.length === 0 || secrets.length > LINES_MAX) {
    throw refusal(
      `the file has ${secrets.length} lines of text; ` +
        'it must hold only the secret, or the old and the new one during a rotation',
    );
  }
  const comment = secrets.length === 1 ? -1 : lines.findIndex((line) => COMMENT.test(line));
  if (comment === -1) return secrets;
  throw refusal(`line ${comment + 1} looks like a comment, but would be a valid secret; remove it`);
}

export interface FollowedFiles<T> {
  /** For the log, such as `--admin-token-file token`. */
  readonly name: string;
  readonly files: readonly string[];
  readonly read: () => T;
  /** What the log says about the contents after a reload. */
  readonly describe: (value: T) => string;
}

/** Also polls the files once a second, so that a change is logged without any request. */
export function followFiles<T>(followed: FollowedFiles<T>, log: SettingsLog): Reloaded<T> {
  const { name, files, read, describe } = followed;
  const reloaded = new Reloaded({
    files: files.map(expandHome),
    read,
    reloaded: (value) => log.info(`Reloaded ${name}: ${describe(value)}.`),
    failed: (error) => log.warn(`Keeping the previous secret: ${error.message}`),
  });
  setInterval(() => reloaded.value, LOOK_MS).unref();
  return reloaded;
}

/** Follows a password or token file. `read` throws INVALID_OPTION. */
export function followSecrets(
  flag: string,
  path: string,
  read: () => string[],
  log: SettingsLog,
): Reloaded<readonly string[]> {
  const name = `${flag} ${path}`;
  const describe = ({ length }: readonly string[]): string =>
    length === 1 ? '1 secret' : `${length} secrets`;
  const secrets = followFiles<readonly string[]>({ name, files: [path], read, describe }, log);
  if (secrets.latest.length > 1) {
    log.warn(
      `${name} has two lines, and both are accepted. Remove the old one after the rotation.`,
    );
  }
  return secrets;
}
