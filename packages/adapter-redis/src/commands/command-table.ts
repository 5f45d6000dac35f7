import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { SessionCommand } from '../local/client-session.ts';
import { arityFits } from '../state/command.ts';
import { unknownCommand, unknownSubcommand, wrongArity } from '../wire/errors.ts';
import type { ErrorReply } from '../wire/reply.ts';
import { aclCommands } from './acl.ts';
import { bitfieldCommands } from './bitfield.ts';
import { blockingListCommands } from './blocking-list.ts';
import { blockingSortedSetCommands } from './blocking-sorted-set.ts';
import { clientCommands } from './client.ts';
import { clusterCommands } from './cluster.ts';
import { connectionCommands } from './connection.ts';
import { diagnosticsCommands } from './diagnostics.ts';
import { dumpCommands } from './dump.ts';
import { expireCommands } from './expire.ts';
import { EXTENTS } from './extents.ts';
import { functionCommands } from './function.ts';
import { guardCommands } from './guard.ts';
import { hashCommands } from './hash.ts';
import { increxCommand } from './increx.ts';
import { introspectionCommands } from './introspection.ts';
import { keyCommands } from './keys.ts';
import { lcsCommand } from './lcs.ts';
import { ofFirstRelease } from './legacy.ts';
import { listCommands } from './list.ts';
import { lockCommands } from './lock/lock.ts';
import { pubsubCommands } from './pubsub.ts';
import { noKeys } from './row.ts';
import { scriptCommands } from './script.ts';
import { sentinelCommands } from './sentinel.ts';
import { serverCommands } from './server.ts';
import { setCommands } from './set.ts';
import { setTypeCommands } from './set-type.ts';
import { sortCommands } from './sort.ts';
import { sortedSetCommands } from './sorted-set.ts';
import { sortedSetCombinationCommands } from './sorted-set-combination.ts';
import { sortedSetRangeCommands } from './sorted-set-range.ts';
import { streamCommands } from './stream.ts';
import { streamReadCommands } from './stream-read.ts';
import { stringCommands } from './string.ts';
import { swapCommand } from './swap.ts';
import { transactionCommands } from './transaction.ts';

const groups: readonly (readonly SessionCommand[])[] = [
  connectionCommands,
  clientCommands,
  serverCommands,
  diagnosticsCommands,
  clusterCommands,
  sentinelCommands,
  stringCommands,
  [increxCommand, lcsCommand],
  setCommands,
  setTypeCommands,
  hashCommands,
  listCommands,
  blockingListCommands,
  sortedSetCommands,
  sortedSetRangeCommands,
  sortedSetCombinationCommands,
  blockingSortedSetCommands,
  sortCommands,
  streamCommands,
  streamReadCommands,
  keyCommands,
  dumpCommands,
  [swapCommand],
  expireCommands,
  transactionCommands,
  scriptCommands,
  functionCommands,
  pubsubCommands,
  lockCommands,
  guardCommands,
  bitfieldCommands,
];

/** Every command by lower-case name. */
export const commandTable: ReadonlyMap<string, SessionCommand> = buildTable();

/** Also by upper-case name, because converting a name costs more than looking it up. */
export const commandsAsTyped: ReadonlyMap<string, SessionCommand> = new Map([
  ...commandTable,
  ...[...commandTable].map(([name, spec]) => [name.toUpperCase(), spec] as const),
]);

/** The names of all subcommands, by their upper case. */
const subcommandNames: ReadonlyMap<string, string> = new Map(
  [...commandTable.values()]
    .flatMap(({ subcommands }) => [...(subcommands?.keys() ?? [])])
    .map((name) => [name.toUpperCase(), name]),
);

const firstTable = ofFirstRelease(commandTable);

function buildTable(): ReadonlyMap<string, SessionCommand> {
  const table = new Map<string, SessionCommand>();
  const add = (spec: SessionCommand): unknown => table.set(spec.name, withAllFields(spec));
  groups.flat().forEach(add);
  introspectionCommands(table, resolveIn).forEach(add);
  aclCommands(table).forEach(add);
  return table;
}

/** Gives all commands one V8 shape, because each request reads dozens of their fields. */
function withAllFields(spec: SessionCommand): SessionCommand {
  const subcommands =
    spec.subcommands &&
    new Map([...spec.subcommands].map(([word, one]) => [word, withAllFields(one)]));
  return {
    name: spec.name,
    arity: spec.arity,
    flags: spec.flags,
    keys: spec.keys,
    access: spec.access,
    categories: spec.categories,
    tenants: spec.tenants,
    bridged: spec.bridged,
    removal: spec.removal,
    summary: spec.summary,
    run: spec.run,
    exclusive: spec.exclusive,
    blocks: spec.blocks,
    waitMs: spec.waitMs,
    waitsForJobs: spec.waitsForJobs,
    keeps: spec.keeps,
    reread: spec.reread,
    unserved: spec.unserved,
    giveBack: spec.giveBack,
    watches: spec.watches,
    identified: spec.identified,
    keysOf: spec.keysOf,
    search: spec.search,
    accessOf: spec.accessOf,
    checksOwner: spec.checksOwner,
    isDataless: spec.isDataless,
    administers: spec.administers,
    level: spec.level,
    sealed: spec.sealed,
    wraps: spec.wraps,
    local: spec.local,
    prefetch: spec.prefetch,
    refusal: spec.refusal,
    completed: spec.completed,
    served: spec.served,
    seesSubscribers: spec.seesSubscribers,
    extent: EXTENTS.get(spec.name),
    trims: spec.trims === true,
    isOpenEnded:
      spec.isOpenEnded ?? (spec.categories.includes('scripting') || spec.flags.includes('admin')),
    subcommands,
  } satisfies Record<keyof SessionCommand, unknown> as SessionCommand;
}

/**
 * Returns the command that `argv` names, or Redis's error. A command above the cluster's feature
 * level is unknown on every member.
 */
export function resolveCommand(
  argv: readonly ByteString[],
  featureLevel: number,
): SessionCommand | ErrorReply {
  return resolveIn(commandsAsTyped, argv, featureLevel);
}

/**
 * `resolveCommand` for procedures. A script can store the error that it gets, so every member must
 * word it as the oldest one does, even for commands that scripts may not call.
 */
export function resolveInLog(
  argv: readonly ByteString[],
  featureLevel: number,
): SessionCommand | ErrorReply {
  const table = featureLevel >= SINCE.redisCommands ? commandsAsTyped : firstTable;
  return resolveIn(table, argv, featureLevel);
}

function resolveIn(
  table: ReadonlyMap<string, SessionCommand>,
  argv: readonly ByteString[],
  featureLevel = Number.POSITIVE_INFINITY,
): SessionCommand | ErrorReply {
  // Most clients send names in one case, so try the name as typed first.
  const spec = table.get(argv[0]!) ?? table.get(argv[0]!.toLowerCase());
  if (spec === undefined || (spec.level ?? 0) > featureLevel) return unknownCommand(argv);
  if (spec.subcommands === undefined || argv.length < 2) return withArity(spec, argv.length);
  return resolveSubcommand(spec, argv, featureLevel, table !== firstTable);
}

function resolveSubcommand(
  spec: SessionCommand,
  argv: readonly ByteString[],
  featureLevel: number,
  hasHelp: boolean,
): SessionCommand | ErrorReply {
  const typed = subcommandNames.get(argv[1]!) ?? argv[1]!.toLowerCase();
  const isHelp = typed === 'help' && hasHelp;
  const subcommand = spec.subcommands!.get(typed) ?? (isHelp ? helpOf(spec) : undefined);
  if (subcommand === undefined) return unknownSubcommand(spec.name, argv[1]!);
  if ((subcommand.level ?? 0) > featureLevel) {
    // A script can store the error, so it is worded as by the members that lack the subcommand.
    return subcommand.level! > 2 ? unknownSubcommand(spec.name, argv[1]!) : unknownCommand(argv);
  }
  return withArity(subcommand, argv.length);
}

/** The HELP subcommand, which the error for an unknown subcommand points to. */
function helpOf({ name, categories, subcommands }: SessionCommand): SessionCommand {
  const lines = [`${name.toUpperCase()} <subcommand> [<arg> ...]. Subcommands are:`];
  for (const [subcommand, { summary }] of subcommands ?? []) {
    lines.push(subcommand.toUpperCase(), `    ${summary}`);
  }
  lines.push('HELP', '    Shows this.');
  return {
    name: `${name}|help`,
    arity: 2,
    flags: ['loading', 'stale'],
    ...noKeys('open'),
    categories,
    summary: 'Shows the subcommands.',
    local: () => lines.map((text) => ({ kind: 'status', text })),
  };
}

function withArity(spec: SessionCommand, count: number): SessionCommand | ErrorReply {
  return arityFits(spec, count) ? spec : wrongArity(spec.name);
}
