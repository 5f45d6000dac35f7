// Frozen: the commands at feature level 1.

import type { ByteString } from '@lockstep/model';
import type { SessionCommand } from '../local/client-session.ts';
import { CommandError, NOT_A_FLOAT } from '../wire/errors.ts';
import { formatFloat, parseDecimal } from '../wire/float.ts';

/** Commands added after level 1 that have no `level`, as they never enter the log. */
const LATER: ReadonlySet<string> = new Set([
  ...['acl', 'function', 'latency', 'memory', 'monitor', 'sentinel', 'slowlog', 'lock|history'],
  ...['client|caching', 'client|fence', 'client|fencing', 'client|pause', 'client|tracking'],
  ...['client|trackinginfo', 'client|unpause', 'command|getkeysandflags'],
]);

/** The commands as level 1 knows them. */
export function ofFirstRelease(
  table: ReadonlyMap<string, SessionCommand>,
): ReadonlyMap<string, SessionCommand> {
  const known = new Map<string, SessionCommand>();
  for (const [word, { subcommands, ...spec }] of table) {
    if (LATER.has(spec.name) || (spec.level ?? 1) > 1) continue;
    if (spec.name === 'command|list') known.set(word, { ...spec, arity: 2 });
    else if (subcommands === undefined || spec.name === 'cluster') known.set(word, spec);
    else known.set(word, { ...spec, subcommands: ofFirstRelease(subcommands) });
  }
  return known;
}

/** The sum of INCRBYFLOAT below SINCE.redisLongDouble. */
export function addDoubles(texts: readonly ByteString[]): ByteString | undefined {
  const [a, b] = texts.map(parseDecimal);
  if (a === undefined || b === undefined) throw new CommandError(NOT_A_FLOAT);
  return Number.isFinite(a + b) ? formatFloat(a + b) : undefined;
}
