import type { Allowance } from '@lockstep/lua';
import type { ByteString } from '@lockstep/model';
import { type CommandSpec, type Execution, hasFlag } from './command.ts';
import { WRAPPERS_MAX } from './command-keys.ts';

/** Members of the level before know none of these limits. */
const LEVEL = 2;

/** Steps of the transaction for each byte that is compiled. */
export const SOURCE_STEPS = 2;
/** The scripts of lock libraries are shorter, and pay nothing. */
const FREE_SOURCE_BYTES = 4096;
/** By the allowance, which the commands of a transaction share. */
const paidSources = new WeakMap<Allowance, Set<ByteString>>();

/** Pays for compiling once in a transaction, whether or not this member has compiled it before. */
export function spendOnSource(execution: Execution, text: ByteString): void {
  if (text.length <= FREE_SOURCE_BYTES || execution.reader.featureLevel < LEVEL) return;
  const paid = paidSources.get(execution.allowance) ?? new Set();
  if (paid.has(text)) return;
  execution.spend(SOURCE_STEPS * text.length);
  paidSources.set(execution.allowance, paid.add(text));
}

/** Whether a script may call a command, and the one that it wraps. */
export function isScriptable(
  execution: Execution,
  spec: CommandSpec,
  argv: readonly ByteString[],
  wrappers = 0,
): boolean {
  if (spec.run === undefined || hasFlag(spec, 'noscript')) return false;
  if (spec.wraps === undefined || execution.reader.featureLevel < LEVEL) return true;
  if (wrappers === WRAPPERS_MAX) return false;
  const words = argv.slice(spec.wraps(argv));
  if (words.length === 0) return true;
  const inner = execution.resolve(words);
  return 'kind' in inner || isScriptable(execution, inner, words, wrappers + 1);
}
