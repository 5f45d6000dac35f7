import type { ByteString } from '@lockstep/model';
import { looksLikeSecret } from '@lockstep/tenants';
import { usersOf } from '../acl/user-table.ts';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import { admitsGuests, isCutOff } from '../local/modes.ts';
import { isReplica } from '../local/role.ts';
import type { SessionOptions } from '../local/session-options.ts';
import { type DatabaseUser, databaseFrom } from '../state/keyspaces.ts';
import { reportedVersion } from '../state/version.ts';
import { CommandError, SYNTAX_ERROR, WRONG_PASSWORD, wrongArity } from '../wire/errors.ts';
import { parseInteger } from '../wire/integer.ts';
import { error, OK, PONG, type Reply, status } from '../wire/reply.ts';
import { isClientName } from './client.ts';
import { noKeys } from './row.ts';

const NO_PASSWORD =
  'ERR AUTH <password> called without any password configured for the default user. ' +
  'Are you sure your configuration is correct?';
const HELLO_NEEDS_AUTH =
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH ' +
  '<user> <pass> option can be used to authenticate the client and select the RESP protocol ' +
  'version at the same time';
const BAD_NAME = 'ERR Client names cannot contain spaces, newlines or special characters.';
/** Redis's code for a replica that has lost its master. Clients retry on it. */
const NO_QUORUM = error('MASTERDOWN This member has no contact with a quorum.');

function ping(session: ClientSession, argv: readonly ByteString[]): Reply {
  if (argv.length > 2) return wrongArity('ping');
  if (session.protocol === 2 && session.subscribed) return ['pong', argv[1] ?? ''];
  // A cut-off node of Redis Cluster answers too. Redisson pings each node of a new map until it
  // does, and looks at no later map meanwhile, so one such node would keep it from the new master.
  const fails = session.mode !== 'cluster' && isCutOff(session.server, session.mode);
  return fails ? NO_QUORUM : (argv[1] ?? PONG);
}

/** Parses SELECT's argument, for connections and scripts. Throws if it is invalid. */
function databaseArgument(text: ByteString, user: DatabaseUser): number {
  const db = parseInteger(text);
  if (typeof db !== 'number') throw new CommandError('ERR value is not an integer or out of range');
  return databaseFrom(user, db);
}

export function select(session: SessionOptions, argv: readonly ByteString[]): Reply {
  const db = databaseArgument(argv[1]!, session);
  if (session.mode === 'cluster' && db !== databaseFrom(session, 0)) {
    throw new CommandError('ERR SELECT is not allowed in cluster mode');
  }
  session.db = db;
  return OK;
}

export function auth(session: SessionOptions, argv: readonly ByteString[]): Reply {
  if (argv.length > 3) return error(SYNTAX_ERROR);
  const { password, gate, replica } = session.server;
  const isOpen = password === '' && !gate.requiresLogin && usersOf(replica.state).isOpen;
  if (argv.length === 2 && isOpen && !looksLikeSecret(argv[1]!)) return error(NO_PASSWORD);
  const user = argv.length === 3 ? argv[1]! : 'default';
  return session.authenticate(user, argv[argv.length - 1]!) ? OK : WRONG_PASSWORD;
}

interface HelloOptions {
  readonly credentials?: readonly [user: ByteString, password: ByteString];
  readonly name?: ByteString;
}

function helloOptions(argv: readonly ByteString[]): HelloOptions {
  let options: HelloOptions = {};
  for (let i = 2; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    if (word === 'AUTH' && i + 2 < argv.length) {
      options = { ...options, credentials: [argv[i + 1]!, argv[i + 2]!] };
      i += 2;
    } else if (word === 'SETNAME' && i + 1 < argv.length) {
      options = { ...options, name: argv[++i]! };
    } else throw new CommandError(`ERR Syntax error in HELLO option '${argv[i]!}'`);
  }
  return options;
}

export function hello(session: SessionOptions, argv: readonly ByteString[]): Reply {
  const version = argv[1] === undefined ? session.protocol : parseInteger(argv[1]);
  if (version === undefined) {
    return error('ERR Protocol version is not an integer or out of range');
  }
  if (version !== 2 && version !== 3) return error('NOPROTO unsupported protocol version');
  const { credentials, name } = helloOptions(argv);
  if (credentials !== undefined && !session.authenticate(...credentials)) {
    return WRONG_PASSWORD;
  }
  if (!session.authenticated && !admitsGuests(session.server, session.mode)) {
    return error(HELLO_NEEDS_AUTH);
  }
  if (name !== undefined) {
    if (!isClientName(name)) return error(BAD_NAME);
    session.name = name;
  }
  session.protocol = version;
  const role = isReplica(session.server, session.mode) ? 'replica' : 'master';
  const reported = session.server.replica.state.option(reportedVersion);
  const items: Reply[] = ['server', 'redis', 'version', reported, 'proto', version];
  items.push('id', session.id, 'mode', session.mode, 'role', role, 'modules', []);
  return { kind: 'map', items };
}

export const connectionCommands: readonly SessionCommand[] = [
  {
    name: 'ping',
    arity: -1,
    flags: ['fast'],
    ...noKeys('open'),
    categories: ['connection'],
    summary: 'Answers PONG.',
    run: (_, argv) => (argv.length > 2 ? wrongArity('ping') : (argv[1] ?? PONG)),
    local: ping,
  },
  {
    name: 'echo',
    arity: 2,
    flags: ['loading', 'stale', 'fast'],
    ...noKeys('open'),
    categories: ['connection'],
    summary: 'Answers its argument.',
    run: (_, argv) => argv[1]!,
    local: (_, argv) => argv[1]!,
  },
  {
    name: 'select',
    arity: 2,
    flags: ['loading', 'stale', 'fast'],
    ...noKeys('open'),
    categories: ['connection'],
    summary: 'Chooses the database of this connection.',
    run(execution, argv) {
      execution.db = databaseArgument(argv[1]!, execution);
      return OK;
    },
    local: select,
  },
  {
    name: 'auth',
    arity: -2,
    flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth'],
    ...noKeys('open'),
    categories: ['connection'],
    summary: 'Authenticates the connection.',
    local: auth,
    // Earlier requests must finish as the former user.
    exclusive: true,
  },
  {
    name: 'hello',
    arity: -1,
    flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth'],
    ...noKeys('open'),
    categories: ['connection'],
    summary: 'Chooses the protocol version, and greets.',
    local: hello,
    exclusive: true,
  },
  {
    name: 'quit',
    arity: -1,
    flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth'],
    ...noKeys('open'),
    categories: ['connection'],
    summary: 'Closes the connection.',
    exclusive: true,
    local(session) {
      session.end();
      return OK;
    },
  },
  {
    name: 'reset',
    arity: 1,
    flags: ['noscript', 'loading', 'stale', 'fast', 'no_auth'],
    ...noKeys('open'),
    categories: ['connection'],
    summary: 'Puts the connection back to its initial state.',
    exclusive: true,
    local(session) {
      session.reset();
      return status('RESET');
    },
  },
];
