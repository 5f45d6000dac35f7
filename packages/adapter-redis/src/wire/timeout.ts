import type { ByteString } from '@lockstep/model';
import { CommandError } from './errors.ts';
import { clampInteger, parseInteger } from './integer.ts';

/** Parses a timeout in whole milliseconds. Throws if it is invalid. */
export function parseTimeoutMs(text: ByteString): number {
  const timeout = parseInteger(text);
  if (timeout === undefined)
    throw new CommandError('ERR timeout is not an integer or out of range');
  if (timeout < 0) throw new CommandError('ERR timeout is negative');
  return clampInteger(timeout);
}
