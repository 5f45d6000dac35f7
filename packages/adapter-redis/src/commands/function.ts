import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { SessionCommand } from '../local/client-session.ts';
import { callFunction, readLibrary } from '../scripting/function-library.ts';
import type { CommandFlag, DataCommand, Execution } from '../state/command.ts';
import { functionId, type KeptLibrary } from '../state/kept-library.ts';
import { functionKeyspace } from '../state/keyspaces.ts';
import { writing } from '../values/access.ts';
import { decodeFunctions, encodeFunctions } from '../values/dump/functions.ts';
import { matches } from '../values/scan-options.ts';
import { CommandError } from '../wire/errors.ts';
import { clampInteger, parseInteger } from '../wire/integer.ts';
import { error, OK, type Reply } from '../wire/reply.ts';
import { container, GROW, noKeys, READ, WRITE } from './row.ts';
import { evalSpec } from './script.ts';

/** Bounded, because FCALL searches the libraries one by one. */
const LIBRARIES_MAX = 1000;
/** Steps per library visited, and per name looked up in one. */
const LOOK_STEPS = 2;
/** Steps per function in a reply. */
const SHOWN_STEPS = 32;
/** Covers the checksum of FUNCTION DUMP. */
const DUMPED_BYTES_PER_STEP = 4;

function libraries(execution: Execution): KeptLibrary[] {
  const found: KeptLibrary[] = [];
  execution.reader.range(functionKeyspace, '', undefined, (_, record) => {
    execution.spend(LOOK_STEPS);
    found.push(record.value);
    return true;
  });
  return found;
}

function hasFunction(execution: Execution, { functions }: KeptLibrary, id: ByteString): boolean {
  // Looking up a long name compares all its bytes.
  execution.spend(LOOK_STEPS + (id.length >> 3));
  return functions.has(id);
}

function load(execution: Execution, argv: readonly ByteString[]): Reply {
  const replaces = argv.length === 4 && argv[2]!.toUpperCase() === 'REPLACE';
  if (argv.length > 3 && !replaces) {
    throw new CommandError(`ERR Unknown option given: ${argv[2]}`);
  }
  const library = readLibrary(execution, argv.at(-1)!);
  if (!replaces && execution.reader.get(functionKeyspace, library.name) !== undefined) {
    throw new CommandError(`ERR Library '${library.name}' already exists`);
  }
  requireNewFunctions(execution, library, libraries(execution));
  writing(execution).put(functionKeyspace, library.name, library);
  return library.name;
}

/** Throws if there are too many libraries, or another library has one of these functions. */
function requireNewFunctions(
  execution: Execution,
  library: KeptLibrary,
  present: readonly KeptLibrary[],
): void {
  execution.spend(LOOK_STEPS * present.length);
  const others = present.filter(({ name }) => name !== library.name);
  if (new Set(others.map(({ name }) => name)).size >= LIBRARIES_MAX) {
    throw new CommandError(`ERR there are ${LIBRARIES_MAX} libraries already`);
  }
  for (const [id, { name }] of library.functions) {
    if (others.some((other) => hasFunction(execution, other, id))) {
      throw new CommandError(`ERR Function ${name} already exists`);
    }
  }
}

function dump(execution: Execution): Reply {
  const codes = libraries(execution).map(({ code }) => code);
  for (const code of codes) execution.spend(Math.floor(code.length / DUMPED_BYTES_PER_STEP));
  return encodeFunctions(codes);
}

const tooMany = (name: string) =>
  new CommandError(
    `ERR unknown subcommand or wrong number of arguments for '${name}'. Try FUNCTION HELP.`,
  );

function restore(execution: Execution, argv: readonly ByteString[]): Reply {
  const policy = argv[3]?.toUpperCase() ?? 'APPEND';
  if (argv.length > 4) throw tooMany('restore');
  if (!['FLUSH', 'APPEND', 'REPLACE'].includes(policy)) {
    throw new CommandError(
      'ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.',
    );
  }
  const codes = decodeFunctions(argv[2]!, (steps) => execution.spend(steps));
  const present = policy === 'FLUSH' ? [] : libraries(execution);
  const restored: KeptLibrary[] = [];
  for (const code of codes) {
    const library = readLibrary(execution, code);
    const { name } = library;
    const isTaken = policy === 'APPEND' && present.some((other) => other.name === name);
    if (isTaken || restored.some((other) => other.name === name)) {
      throw new CommandError(`ERR Library ${name} already exists`);
    }
    requireNewFunctions(execution, library, [...present, ...restored]);
    restored.push(library);
  }
  if (policy === 'FLUSH') flush(execution, ['FUNCTION', 'FLUSH']);
  for (const library of restored) writing(execution).put(functionKeyspace, library.name, library);
  return OK;
}

function statistics(execution: Execution): Reply {
  const all = libraries(execution);
  const functions = all.reduce((sum, library) => sum + library.functions.size, 0);
  const counts: Reply[] = ['libraries_count', all.length, 'functions_count', functions];
  const engines: Reply = { kind: 'map', items: ['LUA', { kind: 'map', items: counts }] };
  // A function runs to completion without yielding, so none can be running now.
  return { kind: 'map', items: ['running_script', null, 'engines', engines] };
}

function list(execution: Execution, argv: readonly ByteString[]): Reply {
  let pattern: ByteString | undefined;
  let withCode = false;
  for (let i = 2; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    if (word === 'WITHCODE' && !withCode) withCode = true;
    else if (word === 'LIBRARYNAME' && pattern === undefined) {
      pattern = argv[++i];
      if (pattern === undefined) throw new CommandError('ERR library name argument was not given');
    } else throw new CommandError(`ERR Unknown argument ${argv[i]}`);
  }
  return libraries(execution)
    .filter(({ name }) => matches(execution, pattern ?? '*', name))
    .map(({ name, functions, code }): Reply => {
      for (const { flags } of functions.values()) execution.spend(SHOWN_STEPS + flags.length);
      const shown = [...functions.values()].map(
        (one): Reply => ({
          kind: 'map',
          items: ['name', one.name, 'description', one.description, 'flags', asSet(one.flags)],
        }),
      );
      const items: Reply[] = ['library_name', name, 'engine', 'LUA', 'functions', shown];
      if (withCode) items.push('library_code', code);
      return { kind: 'map', items };
    });
}

const asSet = (items: readonly Reply[]): Reply => ({ kind: 'set', items });

function remove(execution: Execution, argv: readonly ByteString[]): Reply {
  if (execution.reader.get(functionKeyspace, argv[2]!) === undefined) {
    throw new CommandError('ERR Library not found');
  }
  writing(execution).delete(functionKeyspace, argv[2]!);
  return OK;
}

function flush(execution: Execution, argv: readonly ByteString[]): Reply {
  if (argv.length > 3) throw tooMany('flush');
  if (!['SYNC', 'ASYNC', undefined].includes(argv[2]?.toUpperCase())) {
    throw new CommandError('ERR FUNCTION FLUSH only supports SYNC|ASYNC option');
  }
  if (execution.reader.size(functionKeyspace) > 0) writing(execution).clear(functionKeyspace);
  return OK;
}

function call(readOnly: boolean): DataCommand {
  return (execution, argv) => {
    const name = argv[1]!;
    const id = functionId(name);
    const library = libraries(execution).find((one) => hasFunction(execution, one, id));
    if (library === undefined) throw new CommandError('ERR Function not found');
    const count = parseInteger(argv[2]!);
    if (count === undefined) throw new CommandError('ERR Bad number of keys provided');
    if (count > argv.length - 3) {
      throw new CommandError("ERR Number of keys can't be greater than number of args");
    }
    if (count < 0) throw new CommandError("ERR Number of keys can't be negative");
    const never = library.functions.get(id)!.flags.includes('no-writes');
    if (readOnly && !never) {
      throw new CommandError('ERR Can not execute a script with write flag using *_ro command.');
    }
    const at = 3 + clampInteger(count);
    return callFunction(execution, library, name, argv.slice(3, at), argv.slice(at), never);
  };
}

function subcommand(
  name: string,
  arity: number,
  own: readonly CommandFlag[],
  summary: string,
  how: Pick<SessionCommand, 'run'> | Pick<SessionCommand, 'local'>,
): SessionCommand {
  return {
    name: `function|${name}`,
    arity,
    flags: [...own, 'noscript'],
    ...noKeys('closed'),
    categories: ['scripting'],
    // As in Redis, changing a library is in `@write`, but listing is not in `@read`.
    isDataless: own === READ,
    summary,
    ...how,
    level: SINCE.redisFunctions,
  };
}

const callSpec = (name: string, readOnly: boolean, summary: string): SessionCommand => ({
  ...evalSpec(name, readOnly, summary, call(readOnly)),
  tenants: 'closed',
  level: SINCE.redisFunctions,
});

export const functionCommands: readonly SessionCommand[] = [
  callSpec('fcall', false, 'Calls a function.'),
  callSpec('fcall_ro', true, 'Calls a function that only reads.'),
  container('function', ['scripting'], 'Looks after the libraries of functions.', [
    subcommand('load', -3, GROW, 'Keeps a library and returns its name.', { run: load }),
    subcommand('list', -2, READ, 'Lists libraries with their functions.', { run: list }),
    subcommand('delete', 3, WRITE, 'Forgets a library.', { run: remove }),
    subcommand('flush', -2, WRITE, 'Forgets all libraries.', { run: flush }),
    subcommand('dump', 2, READ, 'All libraries, for FUNCTION RESTORE.', { run: dump }),
    subcommand('restore', -3, GROW, 'Keeps the libraries of a FUNCTION DUMP.', { run: restore }),
    subcommand('stats', 2, READ, 'Counts libraries and functions.', { run: statistics }),
    subcommand(
      'kill',
      2,
      [],
      'Functions end by their budget of steps: there is never one to kill.',
      { local: () => error('NOTBUSY No scripts in execution right now.') },
    ),
  ]),
];
