import {
  type Allowance,
  type ByteString,
  type Chunk,
  compile,
  Environment,
  type LuaError,
  type LuaState,
  LuaSyntaxError,
  LuaTable,
  type LuaValue,
  makeLibrary,
} from '@lockstep/lua';
import type { LiveRecord } from '@lockstep/state-machine';
import type { Execution } from './command.ts';
import { CommandError } from './errors.ts';
import { splitInline } from './inline.ts';
import { hostOf, redisConstants, redisFunctions, runProgram } from './lua.ts';
import { isError, type Reply } from './reply.ts';
import { SOURCE_STEPS } from './script-limits.ts';

/** A function as its library registers it. */
export interface LibraryFunction {
  readonly name: ByteString;
  readonly description: ByteString | null;
  readonly flags: readonly ByteString[];
}

/** Names of functions are the same in capitals. */
export const functionId = (name: ByteString): ByteString => name.toLowerCase();

/** Functions of one text, by their ids: a pure function of it. */
export interface FunctionLibrary {
  readonly name: ByteString;
  readonly functions: ReadonlyMap<ByteString, LibraryFunction>;
  /** Runs the text, then the function that is called. */
  readonly chunk: Chunk;
}

interface LibraryRun {
  readonly functions: Map<ByteString, LibraryFunction & { readonly callback: LuaValue }>;
  readonly call?: {
    readonly name: ByteString;
    readonly keys: readonly ByteString[];
    readonly args: readonly ByteString[];
  };
  /** Its text has run: what is called now may register nothing. */
  isLoaded?: boolean;
}

const FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'];
const FLAG_STEPS = 8;
const NAME = /^\w+$/;
const CHUNK_NAME = '@user_function';

const libraryOf = (state: LuaState) => hostOf(state).library as LibraryRun;

/** What a library gives to redis.register_function. */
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
  if (args[0] instanceof LuaTable) state.charge(args[0].slotCount);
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

/** Ends the driver of a call: the registered function with its keys and arguments. */
function callRegistered(_: LuaValue[], state: LuaState): LuaValue[] {
  const library = libraryOf(state);
  const { functions, call } = library;
  if (call === undefined) return [];
  if (library.isLoaded) throw state.error("attempt to call field '__call' (a nil value)");
  library.isLoaded = true;
  const [keys, args] = [call.keys, call.args].map((words) => LuaTable.fromArray([...words]));
  // The text has run anew, and may have taken another way than when it was read.
  const registered = functions.get(functionId(call.name));
  if (registered === undefined) throw state.raise('Function not found');
  return state.call(registered.callback, [keys, args]);
}

/** While a library is loaded nothing of the store is there. */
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

/** What reading a library may take: it names its functions then, and no more. */
const READING: Allowance = { steps: 400_000, bytes: 8 << 20 };
/** Read once for each record: to read them all again for a call is work that nothing counts. */
const known = new WeakMap<LiveRecord<ByteString>, FunctionLibrary>();

/** The library that a record holds. */
export function libraryIn(execution: Execution, record: LiveRecord<ByteString>): FunctionLibrary {
  const present = known.get(record);
  if (present !== undefined) return present;
  const library = readLibrary(execution, record.value);
  known.set(record, library);
  return library;
}

/** `#!lua name=…` on the first line; throws Redis' errors. */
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

/** Steps of a library that take as long as one of the transaction. */
const READING_PER_STEP = 4;

/** The same for a text that a command brings: reading it counts. */
export function readNewLibrary(execution: Execution, code: ByteString): FunctionLibrary {
  execution.spend(SOURCE_STEPS * code.length);
  const allowance = { ...READING };
  try {
    return readLibrary(execution, code, allowance);
  } finally {
    execution.spend(Math.ceil((READING.steps - allowance.steps) / READING_PER_STEP));
  }
}

/** What the text of a library registers; throws when it is none. */
function readLibrary(
  execution: Execution,
  code: ByteString,
  // Read again at any time, so that nothing of it may count against whoever needs it.
  allowance: Allowance = { ...READING },
): FunctionLibrary {
  const { name, body } = parseMetadata(code);
  const functions: LibraryRun['functions'] = new Map();
  const program = { name, environment: loading, readOnly: true, library: { functions }, allowance };
  const reply = runProgram(execution, {
    ...program,
    chunk: compileLibrary(body),
    isUnseeded: true,
  });
  if (isError(reply)) {
    const end = reply.text.lastIndexOf(' script: ');
    const text = reply.text.slice(0, end < 0 ? undefined : end).replace(/^ERR /, '');
    throw new CommandError(`ERR Error registering functions: ${text}`);
  }
  if (functions.size === 0) throw new CommandError('ERR No functions registered');
  const driver = `local function load(...) ${body}\nend load() return redis.__call()`;
  // A callback would keep alive all that this run has made.
  const declared = [...functions].map(([id, { callback: _, ...rest }]) => [id, rest] as const);
  return { name, functions: new Map(declared), chunk: compileLibrary(driver) };
}

function compileLibrary(source: ByteString): Chunk {
  try {
    return compile(source, CHUNK_NAME);
  } catch (failure) {
    if (!(failure instanceof LuaSyntaxError)) throw failure;
    throw new CommandError(`ERR Error compiling function: ${failure.message}`);
  }
}

/** Runs a function of a library that has it. */
export function callFunction(
  execution: Execution,
  { chunk }: FunctionLibrary,
  name: ByteString,
  keys: readonly ByteString[],
  args: readonly ByteString[],
  readOnly: boolean,
): Reply {
  const library: LibraryRun = { functions: new Map(), call: { name, keys, args } };
  return runProgram(execution, { name, chunk, environment: calling, readOnly, library });
}
