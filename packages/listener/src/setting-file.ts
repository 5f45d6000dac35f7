import { readFileSync, statSync } from 'node:fs';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';

/** A pipe, such as `<(command)`, can be read only once. */
const piped = new Map<string, Buffer>();

/** True for anything that exists and is not a regular file. */
export function isPipe(path: string): boolean {
  try {
    return !statSync(path).isFile();
  } catch {
    return false;
  }
}

/** Reads a file that a setting names. For a pipe, every call returns what the first one read. */
export function readSettingFile(path: string): Buffer {
  const bytes = piped.get(path) ?? readFileSync(path);
  if (isPipe(path)) piped.set(path, bytes);
  return bytes;
}

/** UTF-8, or the encoding that a byte order mark names. Bytes that do not fit become U+FFFD. */
export const decodeText = (bytes: Uint8Array): string => legacyHookDecode(bytes);
