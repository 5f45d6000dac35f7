import type { ByteString } from '@lockstep/model';
import type { ErrorReply } from '../wire/reply.ts';
import type { CommandSpec } from './command.ts';

export type Resolve = (argv: readonly ByteString[]) => CommandSpec | ErrorReply;

/** Limits nested GUARDs, because each one scans all the arguments after it. */
export const WRAPPERS_MAX = 8;

/** Returns a command's keys, or undefined if the arguments are too malformed to find them. */
export function keysOf(
  spec: CommandSpec,
  argv: readonly ByteString[],
  resolve: Resolve,
  wrappers = 0,
): readonly ByteString[] | undefined {
  if (spec.keysOf !== undefined) return spec.keysOf(argv);
  if (spec.wraps !== undefined) {
    if (wrappers === WRAPPERS_MAX) return undefined;
    const at = spec.wraps(argv);
    const words = argv.slice(at);
    const inner = words.length === 0 ? undefined : resolve(words);
    if (inner === undefined || 'kind' in inner) return undefined;
    const own = at === 3 ? [argv[1]!] : [];
    return [...own, ...(keysOf(inner, words, resolve, wrappers + 1) ?? [])];
  }
  const [first, last, step] = spec.keys;
  if (first === 0) return [];
  const end = last < 0 ? argv.length + last : last;
  const keys: ByteString[] = [];
  for (let i = first; i <= end && i < argv.length; i += step) keys.push(argv[i]!);
  return keys;
}
