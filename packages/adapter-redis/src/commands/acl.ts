import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { isAbsentCategory, isAbsentName } from '../acl/absent-names.ts';
import { Access } from '../acl/access.ts';
import { isInCategory } from '../acl/categories.ts';
import { sealPasswords } from '../acl/password.ts';
import {
  describeCommands,
  describeKeys,
  describeUser,
  hasSpace,
  ModifierError,
  modifyUser,
  NEW_USER,
  type Selector,
  type User,
} from '../acl/user.ts';
import {
  COUNTER_KEY,
  DEFAULT_NAME,
  DEFAULT_PRINCIPAL,
  userKeyspace,
  usersOf,
} from '../acl/user-table.ts';
import type { ClientSession, LocalCommand, SessionCommand } from '../local/client-session.ts';
import type { Category } from '../state/command.ts';
import { CATEGORIES, type CommandFlag, type Execution } from '../state/command.ts';
import { audit } from '../state/notification.ts';
import { writing } from '../values/access.ts';
import { CommandError } from '../wire/errors.ts';
import { Matcher } from '../wire/glob.ts';
import { requireInteger } from '../wire/integer.ts';
import { error, OK, type Reply } from '../wire/reply.ts';
import { container, noKeys } from './row.ts';

const NO_FILE =
  'ERR This Redis instance is not configured to use an ACL file. You may want to specify users ' +
  'via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis ' +
  'configuration file set) in order to store users in the Redis configuration.';
/** Each command is checked against its user's rules, and each user change scans all users. */
const RULES_MAX = 1000;
const USERS_MAX = 10_000;
const USER_STEPS = 20;
const NAME_BYTES_MAX = 1024;
const UNKNOWN_COMMAND = 'Unknown command or category name in ACL';

type Table = ReadonlyMap<string, SessionCommand>;

/** All users sorted by name, always including the default user. */
function everybody(execution: Execution): [name: ByteString, user: User][] {
  const { reader } = execution;
  execution.spend(USER_STEPS * reader.size(userKeyspace));
  const names = new Set([DEFAULT_NAME]);
  reader.range(userKeyspace, '', undefined, (name) => {
    if (name !== COUNTER_KEY) names.add(name);
    return true;
  });
  return [...names].sort().map((name) => [name, usersOf(reader).user(name)!]);
}

/** `table` holds the commands that ACL rules may name. */
export function aclCommands(table: Table): readonly SessionCommand[] {
  /** The feature level that each command or `@category` requires. */
  const known = new Map<string, number>();
  for (const { name, level, subcommands } of table.values()) {
    known.set(name, level ?? 0);
    for (const one of subcommands?.values() ?? []) known.set(one.name, one.level ?? 0);
  }
  const specs = () =>
    [...table.values()].flatMap(({ subcommands, ...spec }) =>
      subcommands === undefined ? [spec] : [...subcommands.values()],
    );
  const present = specs();
  for (const category of CATEGORIES) {
    const members = present.filter((spec) => isInCategory(spec, category));
    const levels = members.map(({ level }) => level ?? 0);
    if (members.length > 0) known.set(`@${category}`, Math.min(...levels));
  }

  function checkRule(word: ByteString, rule: ByteString, featureLevel: number): void {
    const name = rule.slice(1).toLowerCase();
    if (featureLevel >= SINCE.redisAbsentNames && isAbsentName(name)) return;
    const isKnown = (one: string) => (known.get(one) ?? Number.POSITIVE_INFINITY) <= featureLevel;
    if (name === '@all' || isKnown(name)) return;
    // `+select|0` allows one first argument of a command without subcommands. `-` cannot do that.
    const [command = '', argument, more] = name.split('|');
    const found = isKnown(command) ? table.get(command) : undefined;
    const isArgument = argument !== undefined && argument !== '' && more === undefined;
    if (rule.startsWith('+') && isArgument && found && !found.subcommands) return;
    throw new ModifierError(word, UNKNOWN_COMMAND);
  }

  function setUser(execution: Execution, argv: readonly ByteString[]): Reply {
    const name = argv[2]!;
    if (name === '' || hasSpace(name)) {
      return error("ERR Usernames can't contain spaces or null characters");
    }
    if (name.length > NAME_BYTES_MAX)
      return error(`ERR name is longer than ${NAME_BYTES_MAX} bytes`);
    spendOnRules(execution, argv.slice(3));
    const given = joinSelectors(argv.slice(3));
    const words =
      execution.reader.featureLevel >= SINCE.redisAbsentNames ? withoutAllDbs(given) : given;
    for (const word of words) {
      const rules = word.startsWith('(') ? word.replace(/^\(|\)$/g, '').split(' ') : [word];
      for (const rule of rules)
        if (/^[+-]/.test(rule)) checkRule(word, rule, execution.reader.featureLevel);
    }
    const { reader } = execution;
    const before = usersOf(reader).user(name) ?? NEW_USER;
    const user = words.reduce(modifyUser, before);
    const modifiers = describeUser(user);
    spendOnRules(execution, modifiers);
    requireKeeper(execution, [name], user);
    const tx = writing(execution);
    const record = reader.get(userKeyspace, name)?.value;
    if (record === undefined && reader.size(userKeyspace) > USERS_MAX) {
      throw new CommandError(`ERR there are ${USERS_MAX} users already: remove some first`);
    }
    let principal = record?.principal ?? DEFAULT_PRINCIPAL;
    if (record === undefined && name !== DEFAULT_NAME) {
      const last = reader.get(userKeyspace, COUNTER_KEY)?.value.principal ?? DEFAULT_PRINCIPAL;
      principal = last + 1;
      tx.put(userKeyspace, COUNTER_KEY, { principal, modifiers: [] });
    }
    tx.put(userKeyspace, name, { principal, modifiers });
    audit(tx, 'set Redis user', name);
    return OK;
  }

  const administers = (user: User): boolean => {
    const canLogIn = user.enabled && (user.nopass || user.passwords.length > 0);
    const spec = table.get('acl')!.subcommands!.get('setuser')!;
    return canLogIn && new Access(user.selectors).refuses(spec, [], () => spec) === undefined;
  };

  /** Users survive restarts, so refuse a change that would leave no administrator. */
  function requireKeeper(
    execution: Execution,
    changed: readonly ByteString[],
    after: User | undefined,
  ): void {
    const others = everybody(execution).filter(([name]) => !changed.includes(name));
    if ([...others.map(([, user]) => user), ...(after ? [after] : [])].some(administers)) return;
    throw new CommandError('ERR No user would be left who can log in and run ACL SETUSER');
  }

  function deleteUsers(execution: Execution, argv: readonly ByteString[]): Reply {
    const names = new Set(argv.slice(2));
    if (names.has(DEFAULT_NAME)) return error("ERR The 'default' user cannot be removed");
    names.delete(COUNTER_KEY);
    const present = [...names].filter((name) => execution.reader.get(userKeyspace, name));
    if (present.length > 0) requireKeeper(execution, present, undefined);
    for (const name of present) {
      writing(execution).delete(userKeyspace, name);
      audit(writing(execution), 'delete Redis user', name);
    }
    return present.length;
  }

  function dryRun(execution: Execution, argv: readonly ByteString[]): Reply {
    const users = usersOf(execution.reader);
    const name = argv[2]!;
    if (users.user(name) === undefined) return error(`ERR User '${name}' not found`);
    const words = argv.slice(3);
    const spec = execution.resolve(words);
    if ('kind' in spec) {
      return spec.text.startsWith('ERR wrong')
        ? spec
        : error(`ERR Command '${words[0]}' not found`);
    }
    const record = execution.reader.get(userKeyspace, name)?.value;
    const matcher = new Matcher();
    const refusal = users
      .accessOf(record?.principal ?? DEFAULT_PRINCIPAL)
      ?.refuses(spec, words, (inner) => execution.resolve(inner), matcher);
    execution.spend(matcher.budgetSteps);
    if (refusal === undefined) return OK;
    const { reason, object } = refusal;
    const what = reason === 'command' ? `run the '${object}' command` : undefined;
    return `This user has no permissions to ${what ?? `access the '${object}' ${reason}`}`;
  }

  function categories(_: ClientSession, argv: readonly ByteString[]): Reply {
    if (argv.length > 3) return error("ERR wrong number of arguments for 'acl|cat' command");
    const category = argv[2]?.toLowerCase();
    if (category === undefined) return CATEGORIES.filter((one) => known.has(`@${one}`));
    if (!known.has(`@${category}`) && !isAbsentCategory(category)) {
      return error(`ERR Unknown category '${argv[2]}'`);
    }
    return specs()
      .filter((spec) => isInCategory(spec, category))
      .map(({ name }) => name);
  }

  const acl = container('acl', [], 'Looks after users and what they may do.', [
    { ...data('setuser', -3, 'write', 'Makes or changes a user.', setUser), sealed: sealPasswords },
    data('deluser', -3, 'write', 'Removes users; their connections are closed.', deleteUsers),
    data('getuser', 3, 'readonly', 'Shows a user.', getUser),
    data('list', 2, 'readonly', 'Shows all users as ACL SETUSER would make them.', list),
    data('users', 2, 'readonly', 'Names all users.', (execution) =>
      everybody(execution).map(([name]) => name),
    ),
    data('dryrun', -4, 'readonly', 'Whether a user may run a command.', dryRun),
    own('cat', -2, [], 'Lists categories, or the commands of one.', categories),
    {
      ...own('whoami', 2, [], 'User of this connection.', (session) => session.user),
      tenants: 'open',
    },
    own('genpass', -2, [], 'Makes up a password.', generate),
    own('log', -2, ['admin'], 'Commands and logins refused by this member.', log),
    own('save', 2, ['admin'], 'Users are kept by the cluster.', () => error(NO_FILE)),
    own('load', 2, ['admin'], 'Users are kept by the cluster.', () => error(NO_FILE)),
  ]);
  for (const { name } of [acl, ...acl.subcommands!.values()]) known.set(name, SINCE.redisAclRules);
  return [acl];
}

function data(
  name: string,
  arity: number,
  how: 'write' | 'readonly',
  summary: string,
  run: NonNullable<SessionCommand['run']>,
): SessionCommand {
  const flags: readonly CommandFlag[] = [how, 'admin', 'noscript', 'loading', 'stale'];
  return {
    name: `acl|${name}`,
    arity,
    flags,
    ...noKeys('closed'),
    categories: ['admin'],
    isDataless: true,
    administers: how === 'write',
    summary,
    run,
    level: SINCE.redisAcl,
  };
}

function own(
  name: string,
  arity: number,
  categories: readonly Category[],
  summary: string,
  local: LocalCommand,
): SessionCommand {
  return {
    name: `acl|${name}`,
    arity,
    flags: ['noscript', 'loading', 'stale'],
    ...noKeys('closed'),
    categories,
    summary,
    local,
    exclusive: true,
    level: SINCE.redisAcl,
  };
}

/** Limits and charges for rules, including those in selectors. Each is compared with the rest. */
function spendOnRules(execution: Execution, words: readonly ByteString[]): void {
  const bytes = words.reduce((sum, word) => sum + word.length, 0);
  execution.spend(bytes);
  const count = words.reduce((sum, word) => sum + word.split(' ').length, 0);
  if (count > RULES_MAX)
    throw new CommandError(`ERR a user may have ${RULES_MAX} rules, not ${count}`);
  execution.spend((3 * count * (count + (bytes >> 8))) >> 3);
}

/** Drops `alldbs`, which Valkey lists on every selector. Here it always applies. */
function withoutAllDbs(words: readonly ByteString[]): ByteString[] {
  return words
    .filter((word) => word.toLowerCase() !== 'alldbs')
    .map((word) => (word.startsWith('(') ? word.replace(/(?<=^\(| )alldbs(?= |\)$)/gi, '') : word));
}

/** Joins a selector that was sent as several arguments into one modifier. */
function joinSelectors(words: readonly ByteString[]): ByteString[] {
  const joined: ByteString[] = [];
  let open: ByteString | undefined;
  for (const word of words) {
    if (open === undefined && !word.startsWith('(')) joined.push(word);
    else {
      open = open === undefined ? word : `${open} ${word}`;
      if (!word.endsWith(')')) continue;
      joined.push(open);
      open = undefined;
    }
  }
  if (open === undefined) return joined;
  const start = words[words.length - open.split(' ').length] ?? open;
  throw new CommandError(`ERR Unmatched parenthesis in acl selector starting at '${start}'.`);
}

function list(execution: Execution): Reply {
  return everybody(execution).map(([name, user]) => {
    const line = `user ${name} ${describeUser(user).join(' ')}`;
    execution.spend(USER_STEPS + (line.length >> 2));
    return line;
  });
}

function getUser({ reader }: Execution, argv: readonly ByteString[]): Reply {
  const user = argv[2] === COUNTER_KEY ? undefined : usersOf(reader).user(argv[2]!);
  if (user === undefined) return null;
  const { enabled, nopass, payload, passwords, selectors } = user;
  const [root, ...others] = selectors;
  const flags = [enabled ? 'on' : 'off', ...(nopass ? ['nopass'] : []), payload];
  const items: Reply[] = ['flags', { kind: 'set', items: flags.filter((one) => one !== '') }];
  items.push('passwords', passwords, ...selectorItems(root));
  items.push(
    'selectors',
    others.map((selector): Reply => ({ kind: 'map', items: selectorItems(selector) })),
  );
  return { kind: 'map', items };
}

function selectorItems(selector: Selector): Reply[] {
  const channels = selector.channels.map((pattern) => `&${pattern}`);
  const commands = describeCommands(selector).join(' ');
  const keys = describeKeys(selector).join(' ');
  return ['commands', commands, 'keys', keys, 'channels', channels.join(' ')];
}

function generate({ server }: ClientSession, argv: readonly ByteString[]): Reply {
  if (argv.length > 3) return error("ERR wrong number of arguments for 'acl|genpass' command");
  const bits = argv[2] === undefined ? 256 : Number(requireInteger(argv[2]));
  if (bits <= 0 || bits > 4096) {
    return error(
      'ERR ACL GENPASS argument must be the number of bits for the output password, a positive ' +
        'number up to 4096',
    );
  }
  const digits = Math.ceil(bits / 4);
  return server.randomHex(Math.ceil(digits / 2)).slice(0, digits);
}

function log({ server }: ClientSession, argv: readonly ByteString[]): Reply {
  if (argv[2]?.toUpperCase() === 'RESET') {
    server.denied.clear();
    return OK;
  }
  const count = argv[2] === undefined ? 10 : Number(requireInteger(argv[2]));
  const nowMs = server.clock.monotonicMs();
  return server.denied.rows.slice(0, Math.max(0, count)).map((row): Reply => {
    const items: Reply[] = ['count', row.count, 'reason', row.reason, 'context', row.context];
    items.push('object', row.object, 'username', row.user);
    items.push('age-seconds', { kind: 'double', value: (nowMs - row.atMs) / 1000 });
    items.push('client-info', row.client);
    return { kind: 'map', items };
  });
}
