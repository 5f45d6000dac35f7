import { isUtf8 } from 'node:buffer';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { readSettingFile } from '@lockstep/listener';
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
 * Reads a settings file as editors save it: UTF-8, UTF-16 or Latin-1, with any line ends. The
 * result has `\n` line ends and no byte order mark. Throws INVALID_OPTION that names `option`.
 */
export function readTextFile(option: string, path: string): string {
  const refusal = (why: string) => new LockstepError('INVALID_OPTION', option, `'${path}'`, why);
  let bytes: Buffer;
  try {
    bytes = readSettingFile(expandHome(path));
  } catch (error) {
    throw refusal((error as Error).message);
  }
  const text = decode(bytes);
  if (text.includes('\0')) throw refusal('it is not text in UTF-8 or UTF-16; save it as UTF-8');
  return text.replace(/^\ufeff+/, '').replace(/\r+\n|\r/g, '\n');
}

function decode(bytes: Buffer): string {
  const [first, second] = bytes;
  // Without a byte order mark, UTF-16 shows in the zero byte of its first ASCII character.
  if ((first === 0xff && second === 0xfe) || second === 0) return decodeAs('utf-16le', bytes);
  if ((first === 0xfe && second === 0xff) || first === 0) return decodeAs('utf-16be', bytes);
  return decodeAs(isUtf8(bytes) ? 'utf-8' : 'windows-1252', bytes);
}

const decodeAs = (encoding: string, bytes: Buffer): string =>
  new TextDecoder(encoding).decode(bytes);
