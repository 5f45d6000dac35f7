import {
  type ByteString,
  type Chunk,
  compile,
  Environment,
  functionOf,
  type LuaError,
  type LuaState,
  LuaSyntaxError,
  LuaTable,
  type LuaValue,
  type Meter,
  makeLibrary,
} from '@lockstep/lua';
import type { Execution } from '../state/command.ts';
import { functionId, type KeptLibrary, type LibraryFunction } from '../state/kept-library.ts';
import { CommandError } from '../wire/errors.ts';
import { splitInline } from '../wire/inline.ts';
import { type ErrorReply, error, isError, type Reply } from '../wire/reply.ts';
import { hostOf, redisConstants, redisFunctions, runProgram } from './lua.ts';
import { Sources } from './script-sources.ts';

interface CompiledLibrary {
  readonly name: ByteString;
  readonly chunk: Chunk;
}

interface LibraryRun {
  readonly functions: Map<ByteString, LibraryFunction & { readonly callback: LuaValue }>;
  /** The pending call. Removed when it starts. */
  call?: {
    readonly chunk: Chunk;
    readonly name: ByteString;
    readonly keys: readonly ByteString[];
    readonly args: readonly ByteString[];
  };
  /** The library's code has run, so no more functions may be registered. */
  isLoaded?: boolean;
}

const FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'];
const FUNCTION_STEPS = 300;
const FLAG_STEPS = 32;
const NAME = /^\w+$/;
const CHUNK_NAME = '@user_function';

const libraryOf = (state: LuaState) => hostOf(state).library as LibraryRun;

interface Registration {
  readonly name: LuaValue;
  readonly callback: LuaValue;
  readonly description?: LuaValue;
  readonly flags?: LuaValue;
}

const ARGUMENTS = new Set<LuaValue>(['function_name', 'callback', 'description', 'flags']);

type Refuse = (text: string) => LuaError;

/** redis.register_function(name, callback), or one table with named arguments. */
function registrationOf(args: LuaValue[], refuse: Refuse): Registration {
  const [first, second] = args;
  if (args.length < 1 || args.length > 2) {
    throw refuse('wrong number of arguments to redis.register_function');
  }
  if (args.length === 2) {
    if (typeof first !== 'string') {
      throw refuse('first argument to redis.register_function must be a string');
    }
    if (!isFunction(second)) {
      throw refuse('second argument to redis.register_function must be a function');
    }
    return { name: first, callback: second };
  }
  if (!(first instanceof LuaTable)) {
    throw refuse(
      'calling redis.register_function with a single argument is only applicable to Lua table ' +
        '(representing named arguments).',
    );
  }
  return namedArguments(first, refuse);
}

function namedArguments(table: LuaTable, refuse: Refuse): Registration {
  for (let entry = table.next(undefined); entry; entry = table.next(entry[0])) {
    if (!ARGUMENTS.has(entry[0])) {
      throw refuse('unknown argument given to redis.register_function');
    }
  }
  const [name, callback, description, flags] = [...ARGUMENTS].map((key) => table.get(key));
  const missing = name === undefined ? 'function name' : callback === undefined && 'callback';
  if (missing) throw refuse(`redis.register_function must get a ${missing} argument`);
  const wrong = (argument: string, kind: string) =>
    refuse(`${argument} argument given to redis.register_function must be a ${kind}`);
  if (typeof name !== 'string') throw wrong('function_name', 'string');
  if (!isFunction(callback)) throw wrong('callback', 'function');
  if (description !== undefined && typeof description !== 'string') {
    throw wrong('description', 'string');
  }
  if (flags !== undefined && !(flags instanceof LuaTable)) {
    throw refuse(
      'flags argument to redis.register_function must be a table representing function flags',
    );
  }
  return { name, callback, description, flags };
}

function isFunction(value: LuaValue): boolean {
  return typeof value === 'object' && value !== null && 'call' in value;
}

function flagsOf(listed: LuaValue, refuse: Refuse): ByteString[] {
  const flags: ByteString[] = [];
  for (let i = 1; listed instanceof LuaTable && listed.get(i) !== undefined; i++) {
    const flag = listed.get(i);
    if (typeof flag !== 'string' || !FLAGS.includes(flag)) throw refuse('unknown flag given');
    flags.push(flag);
  }
  return flags;
}

function register(args: LuaValue[], state: LuaState): LuaValue[] {
  const library = libraryOf(state);
  if (library.isLoaded) {
    throw state.error("attempt to call field 'register_function' (a nil value)");
  }
  const refuse = (text: string) => state.raise(LuaTable.fromObject({ err: `ERR ${text}` }));
  state.charge(FUNCTION_STEPS + (args[0] instanceof LuaTable ? args[0].slotCount : 0));
  const { name, callback, description, flags } = registrationOf(args, refuse);
  for (const text of [name, description]) if (typeof text === 'string') state.charge(text.length);
  if (flags instanceof LuaTable) state.charge(FLAG_STEPS * flags.slotCount);
  if (typeof name !== 'string' || !NAME.test(name)) {
    throw refuse(
      'Library names can only contain letters, numbers, or underscores(_) and must be at least ' +
        'one character long',
    );
  }
  const { functions } = library;
  const id = functionId(name);
  if (functions.has(id)) throw refuse('Function already exists in the library');
  const shown = typeof description === 'string' ? description : null;
  functions.set(id, { name, callback, flags: flagsOf(flags, refuse), description: shown });
  return [];
}

/** Runs the library's code, then the registered function with its keys and arguments. */
function callRegistered(_: LuaValue[], state: LuaState): LuaValue[] {
  const library = libraryOf(state);
  const { functions, call } = library;
  if (call === undefined) throw state.error("attempt to call field '__call' (a nil value)");
  delete library.call;
  state.call(functionOf(call.chunk, state), []);
  library.isLoaded = true;
  const [keys, args] = [call.keys, call.args].map((words) => LuaTable.fromArray([...words]));
  // The code has just run again, and may have registered other functions than at load.
  const registered = functions.get(functionId(call.name));
  if (registered === undefined) throw state.raise('Function not found');
  return state.call(registered.callback, [keys, args]);
}

/** While a library loads, it has no access to the store. */
const loading = new Environment({
  globals: { redis: makeLibrary({ register_function: register, log: () => [] }, redisConstants) },
});
const calling = new Environment({
  globals: {
    redis: makeLibrary(
      { ...redisFunctions, register_function: register, __call: callRegistered },
      redisConstants,
    ),
  },
});

const DRIVER = compile('return redis.__call()', CHUNK_NAME);

/** Parses `#!lua name=…` on the first line. Throws Redis's errors. */
function parseMetadata(code: ByteString): { name: ByteString; body: ByteString } {
  const end = code.indexOf('\n');
  if (!code.startsWith('#!')) throw new CommandError('ERR Missing library metadata');
  if (end < 0) throw new CommandError('ERR Invalid library metadata');
  const line = code.slice(2, end);
  const words = splitInline(line) ?? [];
  const engine = line.startsWith(' ') ? '' : (words.shift() ?? '');
  let name: ByteString | undefined;
  for (const word of words) {
    if (!word.startsWith('name=')) {
      throw new CommandError(`ERR Invalid metadata value given: ${word}`);
    }
    if (name !== undefined) {
      throw new CommandError('ERR Invalid metadata value, name argument was given multiple times');
    }
    name = word.slice(5);
  }
  if (name === undefined) throw new CommandError('ERR Library name was not given');
  if (!NAME.test(name)) {
    throw new CommandError(
      'ERR Library names can only contain letters, numbers, or underscores(_) and must be at ' +
        'least one character long',
    );
  }
  if (engine.toLowerCase() !== 'lua') throw new CommandError(`ERR Engine '${engine}' not found`);
  return { name, body: code.slice(end) };
}

const sources = new Sources((code: ByteString, meter: Meter): CompiledLibrary | ErrorReply => {
  try {
    const { name, body } = parseMetadata(code);
    return { name, chunk: compile(body, CHUNK_NAME, meter) };
  } catch (failure) {
    if (failure instanceof CommandError) return failure.reply;
    if (!(failure instanceof LuaSyntaxError)) throw failure;
    return error(`ERR Error compiling function: ${failure.message}`);
  }
});

function compileLibrary(execution: Execution, code: ByteString): CompiledLibrary {
  const library = sources.get(execution, code);
  if ('kind' in library) throw new CommandError(library.text);
  return library;
}

/** Runs a library's code to find its functions. Throws if the library is invalid. */
export function readLibrary(execution: Execution, code: ByteString): KeptLibrary {
  const { name, chunk } = compileLibrary(execution, code);
  const functions: LibraryRun['functions'] = new Map();
  const program = { name, chunk, environment: loading, readOnly: true, library: { functions } };
  const reply = runProgram(execution, program);
  if (isError(reply)) {
    const end = reply.text.lastIndexOf(' script: ');
    const text = reply.text.slice(0, end < 0 ? undefined : end).replace(/^ERR /, '');
    throw new CommandError(`ERR Error registering functions: ${text}`);
  }
  if (functions.size === 0) throw new CommandError('ERR No functions registered');
  // Drop the callbacks, which would keep everything from this run alive.
  const declared = [...functions].map(([id, { callback: _, ...rest }]) => [id, rest] as const);
  return { name, code, functions: new Map(declared) };
}

export function callFunction(
  execution: Execution,
  { code }: KeptLibrary,
  name: ByteString,
  keys: readonly ByteString[],
  args: readonly ByteString[],
  readOnly: boolean,
): Reply {
  const { chunk } = compileLibrary(execution, code);
  const library: LibraryRun = { functions: new Map(), call: { chunk, name, keys, args } };
  return runProgram(execution, { name, chunk: DRIVER, environment: calling, readOnly, library });
}
