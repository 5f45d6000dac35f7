// The limit on a stream's count of added entries, which XSETID and RESTORE let a client set.
import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { parseInteger } from '../wire/integer.ts';

/** The lower levels did not limit `XADD`, so they leave the count room to grow. */
export const entriesAddedMax = (featureLevel: number): number =>
  featureLevel >= SINCE.redisStreamCount ? Number.MAX_SAFE_INTEGER : 2 ** 52 - 1;

export const COUNT_EXHAUSTED: string =
  `ERR The stream has reached the limit of ${Number.MAX_SAFE_INTEGER} for entries_added; ` +
  'lower it with XSETID';

/** The error of an XSETID that sets too high a count. */
export function countRefusal(argv: readonly ByteString[]): string | undefined {
  const max = Number.MAX_SAFE_INTEGER;
  for (let i = 3; i + 1 < argv.length; i += 2) {
    if (argv[i]!.toUpperCase() === 'ENTRIESADDED' && (parseInteger(argv[i + 1]!) ?? 0) > max) {
      return `ERR entries_added must be at most ${max}`;
    }
  }
  return undefined;
}
