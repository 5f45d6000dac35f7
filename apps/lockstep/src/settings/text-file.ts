import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { decodeText, readSettingFile } from '@lockstep/listener';
import { LockstepError } from '@lockstep/model';

/** With the defaults, the member would form a new cluster of one, and grant locks. */
export const NO_SETTINGS =
  'it has no settings. Check what wrote the file, or leave the flag out to use the defaults';

/**
 * Expands a leading `~`, which no shell does in a file, a quoted variable or `--flag=~/x`. A path
 * that exists under a directory named `~` is kept, because a member's data may be in it.
 */
export function expandHome(path: string): string {
  return /^~(\/|$)/.test(path) && !existsSync(path) ? homedir() + path.slice(1) : path;
}

/**
 * Reads a settings file with any line ends, and returns it with `\n`. Throws INVALID_OPTION that
 * names `option`. A comment may be in any encoding, so the caller checks values with `isUndecoded`.
 */
export function readTextFile(option: string, path: string): string {
  const refusal = (why: string) => new LockstepError('INVALID_OPTION', option, `'${path}'`, why);
  let bytes: Buffer;
  try {
    bytes = readSettingFile(expandHome(path));
  } catch (error) {
    throw refusal((error as Error).message);
  }
  const text = decodeText(bytes);
  if (text.includes('\0')) throw refusal(NOT_UTF8);
  return text.replace(/^\ufeff+/, '').replace(/\r+\n|\r/g, '\n');
}

export const isUndecoded = (value: string): boolean => value.includes('\ufffd');

export const NOT_UTF8 = 'it is not text in UTF-8; save the file as UTF-8';
