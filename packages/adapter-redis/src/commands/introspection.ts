import type { ByteString } from '@lockstep/model';
import { isInCategory } from '../acl/categories.ts';
import { keySpecs, keysWithFlags } from '../acl/key-specs.ts';
import type { SessionCommand } from '../local/client-session.ts';
import { CATEGORIES } from '../state/command.ts';
import { keysOf } from '../state/command-keys.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { globFilter } from '../wire/glob.ts';
import { type ErrorReply, error, type Reply, status } from '../wire/reply.ts';
import { noKeys } from './row.ts';

/** More than there are commands. It bounds the reply to repeated names. */
const NAMES_MAX = 1000;
/** More keys than one command may write. The flags make the reply much larger than the request. */
const FLAGGED_KEYS_MAX = 20_000;

type Table = ReadonlyMap<string, SessionCommand>;
type Resolve = (table: Table, argv: readonly ByteString[]) => SessionCommand | ErrorReply;

/** `table` holds the commands that COMMAND describes. */
export function introspectionCommands(table: Table, resolve: Resolve): readonly SessionCommand[] {
  const FACTS = {
    flags: ['loading', 'stale'],
    ...noKeys('open'),
    categories: ['connection'],
  } as const;
  const all = () => [...table.values()];
  const subcommand = (
    name: string,
    arity: number,
    summary: string,
    local: (argv: readonly ByteString[]) => Reply,
  ): [string, SessionCommand] => [
    name,
    {
      name: `command|${name}`,
      arity,
      ...FACTS,
      summary,
      local: (_, argv) => local(argv),
    },
  ];
  const chosen = (argv: readonly ByteString[]) => {
    if (argv.length - 2 > NAMES_MAX) throw new CommandError(`ERR more than ${NAMES_MAX} names`);
    return argv.length === 2 ? all() : argv.slice(2).map((name) => find(table, name));
  };
  const subcommands = new Map<string, SessionCommand>([
    subcommand('count', 2, 'Counts commands.', () => table.size),
    subcommand('list', -2, 'Lists commands.', (argv) => list(all(), argv)),
    subcommand('info', -2, 'Describes commands.', (argv) =>
      chosen(argv).map((spec) => (spec === undefined ? null : describe(spec))),
    ),
    subcommand('docs', -2, 'Documents commands.', (argv) => ({
      kind: 'map',
      items: chosen(argv).flatMap((spec) => (spec === undefined ? [] : document(spec))),
    })),
    subcommand('getkeys', -3, 'Finds the keys in a command.', (argv) =>
      getKeys(table, resolve, argv.slice(2)),
    ),
    subcommand('getkeysandflags', -3, 'Finds the keys in a command, and their use.', (argv) =>
      getKeysAndFlags(table, resolve, argv.slice(2)),
    ),
  ]);
  const command: SessionCommand = {
    name: 'command',
    arity: -1,
    ...FACTS,
    summary: 'Describes commands.',
    local: () => all().map(describe),
    subcommands,
  };
  return [command];
}

/** COMMAND LIST [FILTERBY MODULE m | ACLCAT c | PATTERN p], with subcommands. */
function list(specs: readonly SessionCommand[], argv: readonly ByteString[]): Reply {
  const [, , word, by, value, ...rest] = argv;
  const every = specs.flatMap((spec) => [spec, ...(spec.subcommands?.values() ?? [])]);
  const names = (chosen: readonly SessionCommand[]) => chosen.map(({ name }) => name);
  if (word === undefined) return names(every);
  if (word.toUpperCase() !== 'FILTERBY' || value === undefined || rest.length > 0) {
    throw new CommandError(SYNTAX_ERROR);
  }
  switch (by!.toUpperCase()) {
    case 'MODULE':
      return [];
    case 'ACLCAT': {
      const category = value.toLowerCase();
      return names(every.filter((spec) => isInCategory(spec, category)));
    }
    case 'PATTERN':
      return globFilter([value.toLowerCase()], names(every));
    default:
      throw new CommandError(SYNTAX_ERROR);
  }
}

/** Also finds `container|subcommand`. */
function find(table: Table, name: ByteString): SessionCommand | undefined {
  const [container, subcommand, ...rest] = name.toLowerCase().split('|');
  const spec = rest.length === 0 ? table.get(container!) : undefined;
  return subcommand === undefined ? spec : spec?.subcommands?.get(subcommand);
}

/** Cached, because client libraries ask for every command when they connect. */
const described = new WeakMap<SessionCommand, Reply>();

/** The ten elements of COMMAND INFO. */
function describe(spec: SessionCommand): Reply {
  const known = described.get(spec);
  if (known !== undefined) return known;
  const [first, last, step] = spec.keys;
  // Cluster clients ask COMMAND GETKEYS for the keys of such a command.
  const isMovable = spec.keysOf !== undefined && !spec.flags.includes('movablekeys');
  const shown = isMovable ? [...spec.flags, 'movablekeys'] : spec.flags;
  const flags: Reply = { kind: 'set', items: shown.map(status) };
  const subcommands = [...(spec.subcommands?.values() ?? [])].map(describe);
  // Redis lists a pure container only as @slow, whatever its subcommands' categories are.
  const isContainer = spec.subcommands !== undefined && spec.local === undefined;
  const categories = isContainer
    ? ['slow']
    : CATEGORIES.filter((category) => isInCategory(spec, category));
  const acl: Reply = { kind: 'set', items: categories.map((category) => status(`@${category}`)) };
  const specs: Reply = { kind: 'set', items: keySpecs(spec) };
  const none: Reply = { kind: 'set', items: [] };
  const nested = subcommands.length > 0 ? subcommands : none;
  const reply = [spec.name, spec.arity, flags, first, last, step, acl, none, specs, nested];
  described.set(spec, reply);
  return reply;
}

function document(spec: SessionCommand): Reply[] {
  const items: Reply[] = ['summary', spec.summary, 'since', '1.0.0', 'group', 'generic'];
  if (spec.subcommands !== undefined) {
    const nested = [...spec.subcommands.values()].flatMap(document);
    items.push('subcommands', { kind: 'map', items: nested });
  }
  return [spec.name, { kind: 'map', items }];
}

function getKeys(table: Table, resolve: Resolve, argv: readonly ByteString[]): Reply {
  const spec = resolve(table, argv);
  if ('kind' in spec) {
    if (spec.text.startsWith('ERR wrong number')) {
      return error('ERR Invalid number of arguments specified for command');
    }
    return error('ERR Invalid command specified');
  }
  const keys = keysOf(spec, argv, (words) => resolve(table, words));
  if (keys === undefined) return error('ERR Invalid arguments specified for command');
  // For a command with movable keys, such as EVAL, having none is not an error.
  const mayHaveNone = keys.length > 0 || spec.keysOf !== undefined;
  return mayHaveNone ? keys : error('ERR The command has no key arguments');
}

function getKeysAndFlags(table: Table, resolve: Resolve, argv: readonly ByteString[]): Reply {
  const keys = getKeys(table, resolve, argv);
  const spec = resolve(table, argv);
  if (!Array.isArray(keys) || 'kind' in spec) return keys;
  if (keys.length > FLAGGED_KEYS_MAX) return error(`ERR more than ${FLAGGED_KEYS_MAX} keys`);
  return keysWithFlags(spec, argv, (words) => resolve(table, words));
}
