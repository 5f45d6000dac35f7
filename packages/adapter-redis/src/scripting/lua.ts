import {
  type ByteString,
  type Chunk,
  compile,
  Environment,
  LuaBudgetError,
  LuaError,
  type LuaState,
  LuaSyntaxError,
  LuaTable,
  type LuaValue,
  type Meter,
  makeLibrary,
  run,
} from '@lockstep/lua';
import { countWork, invariant, SINCE, WORK } from '@lockstep/model';
import { BudgetExceeded } from '@lockstep/state-machine';
import type { Denial } from '../state/command.ts';
import { type CommandSpec, type Execution, hasFlag } from '../state/command.ts';
import { raisesFence } from '../state/fence.ts';
import { type DeniedEvent, REDIS_PROTOCOL, type ScriptLogEvent } from '../state/notification.ts';
import { reportRefusedOwner } from '../state/redlock.ts';
import { REPORTED_VERSION } from '../state/version.ts';
import { closeGaps, closeGapsBefore } from '../values/list-removals.ts';
import { type ErrorReply, error, isError, type Reply } from '../wire/reply.ts';
import type { Protocol } from '../wire/reply-writer.ts';
import { sha1 } from '../wire/sha1.ts';
import { type LockScript, recogniseLockScript, runLockScript } from './lock-script.ts';
import { argumentText, LINE_STEPS, luaToReply, replyToLua } from './lua-values.ts';
import { monitorsOfProcess } from './monitored.ts';
import { type Borrower, isScriptable, SCRIPT_STEPS, settle } from './script-limits.ts';
import { Sources } from './script-sources.ts';

/** The state that the `redis.*` functions share during one run. */
interface ScriptRun extends Borrower {
  readonly readOnly: boolean;
  /** For a function library: what it registers, and which function is called. */
  readonly library: unknown;
  protocol: Protocol;
}

export interface Script {
  readonly sha: ByteString;
  readonly chunk: Chunk;
  /** The script's first line has the flag `no-writes`. */
  readonly readOnly: boolean;
  readonly lock: LockScript | undefined;
}

const CHUNK_NAME = '@user_script';
const NOT_FROM_SCRIPT = error('ERR This Redis command is not allowed from script');

export const scripts = new Sources(compileScript);

/** Compiles a script, or returns the error for EVAL and SCRIPT LOAD. */
function compileScript(text: ByteString, meter: Meter): Script | ErrorReply {
  const head = readShebang(text);
  if ('kind' in head) return head;
  try {
    const chunk = compile(head.body, CHUNK_NAME, meter);
    return { sha: sha1(text), chunk, readOnly: head.readOnly, lock: recogniseLockScript(text) };
  } catch (failure) {
    if (!(failure instanceof LuaSyntaxError)) throw failure;
    return error(`ERR Error compiling script (new function): ${failure.message}`);
  }
}

const FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'];

/** Bounds the first line when it is read outside the log, where no budget counts the work. */
const SHEBANG_BYTES_MAX = 1024;

export function declaresNoWrites(text: ByteString): boolean {
  const head = readShebang(text.slice(0, SHEBANG_BYTES_MAX));
  return 'readOnly' in head && head.readOnly;
}

/** Parses `#!lua flags=a,b`. The body keeps an empty first line, so line numbers stay right. */
function readShebang(text: ByteString): { readOnly: boolean; body: ByteString } | ErrorReply {
  if (!text.startsWith('#!')) return { readOnly: false, body: text };
  const end = text.indexOf('\n');
  if (end < 0) return error('ERR Invalid script shebang');
  const [engine, ...words] = text.slice(0, end).trimEnd().split(' ');
  if (engine !== '#!lua') return error(`ERR Unexpected engine in script shebang: ${engine}`);
  let readOnly = false;
  for (const word of words) {
    if (!word.startsWith('flags=')) return error(`ERR Unknown lua shebang option: ${word}`);
    for (const flag of word.slice(6).split(',')) {
      if (!FLAGS.includes(flag)) return error(`ERR Unexpected flag in script shebang: ${flag}`);
      if (flag === 'no-writes') readOnly = true;
    }
  }
  return { readOnly, body: text.slice(end) };
}

/** `argv` is the whole command: `EVAL script numkeys key… arg…`. */
export function runScript(
  execution: Execution,
  script: Script,
  argv: readonly ByteString[],
  keyCount: number,
  readOnly: boolean,
): Reply {
  const argsAt = 3 + keyCount;
  const key = keyCount > 0 ? argv[3] : undefined;
  const owner = argv[argsAt];
  const lock = readOnly ? undefined : script.lock;
  const reply =
    (lock && runLockScript(execution, lock, key, owner, argv[argsAt + 1])) ??
    runProgram(execution, {
      name: script.sha,
      chunk: script.chunk,
      environment,
      variables: {
        KEYS: LuaTable.fromArray(argv.slice(3, argsAt)),
        ARGV: LuaTable.fromArray(argv.slice(argsAt)),
      },
      readOnly: readOnly || script.readOnly,
    });
  // Lock scripts that do not use SET NX return 0 to refuse.
  if (reply === 0) reportRefusedOwner(execution, key, owner);
  return reply;
}

export interface Program {
  /** The name in error messages. */
  readonly name: ByteString;
  readonly chunk: Chunk;
  readonly environment: Environment;
  readonly variables?: Readonly<Record<string, LuaValue>>;
  readonly readOnly: boolean;
  readonly library?: unknown;
}

/** A script step is about 10 ns, but even a trivial redis.* call takes microseconds. */
const CALL_STEPS = 320;
/** For each item of a reply. RESP3 puts items into hash tables, and RESP2 only into arrays. */
const ITEM_STEPS = 64;
const ARRAY_ITEM_STEPS = 16;

/** Bounds the memory of a reply, whatever the script's credit. */
const REPLY_BUDGETS_MAX = 3;

function chargeCall(state: LuaState, args: readonly LuaValue[]): void {
  let steps = CALL_STEPS;
  for (const value of args) steps += typeof value === 'string' ? 4 + (value.length >> 2) : 32;
  state.surcharge(steps);
}

/**
 * Runs a script or function. Errors become replies, but an exceeded budget throws BudgetExceeded,
 * which undoes the transaction.
 */
export function runProgram(execution: Execution, program: Program): Reply {
  const { name, chunk, environment: globals, variables = {}, readOnly, library } = program;
  // At feature level 1, a script can reach EVAL through GUARD.
  if (globals.isRunning) return NOT_FROM_SCRIPT;
  const host: ScriptRun = { execution, readOnly, library, protocol: 2, lent: 0 };
  const { db, nested, allowance } = execution;
  settle(host, allowance);
  execution.nested = true;
  execution.inScript = true;
  try {
    const isSeeded = execution.reader.featureLevel >= SINCE.scriptRandom;
    const seed = isSeeded ? () => execution.seed() : () => 0;
    const surcharges = execution.reader.featureLevel >= SINCE.scriptLimits;
    const chargesByKey = execution.reader.featureLevel >= SINCE.measuredCosts;
    const options = {
      environment: globals,
      variables,
      allowance,
      seed,
      surcharges,
      chargesByKey,
      host,
    };
    const [result] = run(chunk, options);
    closeGaps(execution);
    if (execution.reader.featureLevel >= SINCE.scriptCredit)
      settle(host, allowance, REPLY_BUDGETS_MAX);
    return luaToReply(result, {
      protocol: host.protocol,
      allowance: surcharges ? allowance : undefined,
    });
  } catch (failure) {
    if (failure instanceof LuaBudgetError) throw new BudgetExceeded(failure.message);
    if (!(failure instanceof LuaError)) throw failure;
    closeGaps(execution);
    const reply = uncaught(failure, name);
    if (execution.reader.featureLevel >= SINCE.scriptLimits) {
      allowance.steps -= LINE_STEPS * reply.text.length;
    }
    return reply;
  } finally {
    execution.db = db;
    execution.nested = nested;
    execution.inScript = false;
    settle(host, allowance);
  }
}

function uncaught({ value, source, line }: LuaError, sha: ByteString): ErrorReply {
  const message = errorText(value);
  return error(`${message} script: ${sha}, on @${source || 'user_script'}:${line}.`);
}

function errorText(value: LuaValue): ByteString {
  const err = value instanceof LuaTable ? value.getString('err') : undefined;
  if (typeof err === 'string') return err.startsWith('-') ? err.slice(1) : err;
  return `ERR ${typeof value === 'string' ? value : String(argumentText(value) ?? 'error')}`;
}

export function hostOf(state: LuaState): ScriptRun {
  invariant(state.host !== undefined, 'redis.* was called outside of a script run');
  return state.host as ScriptRun;
}

function perform(args: LuaValue[], state: LuaState): Reply {
  const host = hostOf(state);
  chargeCall(state, args);
  settle(host, state);
  if (args.length === 0) {
    return error('ERR Please specify at least one argument for this redis lib call');
  }
  const argv: ByteString[] = [];
  for (const value of args) {
    const text = argumentText(value);
    if (text === undefined) {
      return error('ERR Lua redis lib command arguments must be strings or integers');
    }
    argv.push(text);
  }
  const spec = host.execution.resolve(argv);
  if (isErrorReply(spec)) return unresolved(spec, host.execution.reader.featureLevel);
  if (!isScriptable(host.execution, spec, argv)) return NOT_FROM_SCRIPT;
  const refusal = host.execution.refuses(spec, argv);
  if (refusal !== undefined) return refused(host.execution, refusal);
  if (host.readOnly && changes(host.execution, spec, argv)) {
    return error('ERR Write commands are not allowed from read-only scripts.');
  }
  if (monitorsOfProcess.size > 0 && !hasFlag(spec, 'admin')) host.execution.show(argv);
  closeGapsBefore(host.execution, spec, argv);
  const reply = host.execution.perform(spec, argv);
  // The command may have earned the credit that pays for its reply.
  if (host.execution.stepsLeft * SCRIPT_STEPS > host.lent) settle(host, state);
  // Charge the script for each call, and for the size of its reply.
  state.charge(8 + argv.length);
  state.surcharge(isError(reply) ? CALL_STEPS : replySteps(host, reply));
  settle(host, state);
  return reply;
}

function replySteps({ execution, protocol }: ScriptRun, reply: Reply): number {
  const items = itemsOf(reply);
  if (protocol === 3 || execution.reader.featureLevel < SINCE.measuredCosts)
    return ITEM_STEPS * items;
  // The scheduler counts only half of each step, which is too little at this price.
  countWork(WORK.visit * items);
  return ARRAY_ITEM_STEPS * items;
}

function itemsOf(reply: Reply): number {
  if (typeof reply !== 'object' || reply === null) return 0;
  if ('kind' in reply) return 'items' in reply ? itemsOf(reply.items) : 0;
  return reply.reduce<number>((count, item) => count + itemsOf(item), reply.length);
}

const REFUSED: Readonly<Record<Denial['reason'], ByteString>> = {
  auth: "can't run this command or subcommand",
  command: "can't run this command or subcommand",
  key: "can't access at least one of the keys mentioned in the command arguments",
  channel: "can't publish to the channel mentioned in the command",
};

/** A denial is not free, because each one is recorded in ACL LOG. */
const REFUSED_STEPS = 100;

/** Emits the denial, so that the origin member records it in ACL LOG. */
function refused(execution: Execution, refusal: Denial): ErrorReply {
  execution.spend(REFUSED_STEPS);
  const event: DeniedEvent = { kind: 'denied', refusal };
  execution.tx?.emit(REDIS_PROTOCOL, event);
  if (refusal.text !== undefined) return error(`NOPERM ${refusal.text}`);
  return error(`ERR The user executing the script ${REFUSED[refusal.reason]}`);
}

/** redis.acl_check_cmd: whether the user may run a command. */
function checkCommand(args: LuaValue[], state: LuaState): LuaValue[] {
  chargeCall(state, args);
  const argv = args.map((value) => argumentText(value) ?? '');
  if (argv.length === 0) {
    throw refusal(state, 'Please specify at least one argument for this redis lib call');
  }
  const { execution } = hostOf(state);
  settle(hostOf(state), state);
  const spec = execution.resolve(argv);
  if (isErrorReply(spec)) {
    throw refusal(state, 'Invalid command passed to redis.acl_check_cmd()');
  }
  return [execution.refuses(spec, argv) === undefined];
}

/** GUARD writes if it raises a high-water mark, or if the command inside it writes. */
function changes(execution: Execution, spec: CommandSpec, argv: readonly ByteString[]): boolean {
  if (spec.wraps === undefined) return hasFlag(spec, 'write') || hasFlag(spec, 'may_replicate');
  if (raisesFence(argv)) return true;
  const inner = execution.resolve(argv.slice(spec.wraps(argv)));
  return !isErrorReply(inner) && changes(execution, inner, argv.slice(spec.wraps(argv)));
}

function isErrorReply(spec: CommandSpec | ErrorReply): spec is ErrorReply {
  return 'kind' in spec;
}

function unresolved(reply: ErrorReply, level: number): ErrorReply {
  if (reply.text.startsWith('ERR wrong number')) {
    return error('ERR Wrong number of args calling Redis command from script');
  }
  if (level < SINCE.scriptErrors && reply.text.startsWith('ERR unknown subcommand')) return reply;
  return error('ERR Unknown Redis command called from script');
}

function call(args: LuaValue[], state: LuaState): LuaValue[] {
  const reply = perform(args, state);
  const value = replyToLua(reply, hostOf(state).protocol);
  if (isError(reply)) throw state.raise(value);
  return [value];
}

function pcall(args: LuaValue[], state: LuaState): LuaValue[] {
  return [replyToLua(perform(args, state), hostOf(state).protocol)];
}

function singleField(name: 'ok' | 'err') {
  return (args: LuaValue[], state: LuaState): LuaValue[] => {
    const text = args[0];
    state.surcharge(64);
    if (args.length !== 1 || typeof text !== 'string') {
      return [LuaTable.fromObject({ err: 'ERR wrong number or type of arguments' })];
    }
    state.allocate(text.length);
    return [LuaTable.fromObject({ [name]: name === 'ok' ? text : errorCode(text) })];
  };
}

/** Strips a leading dash, and adds `ERR` to a text without an error code. */
function errorCode(text: ByteString): ByteString {
  const bare = text.startsWith('-') ? text.slice(1) : text;
  return bare.includes(' ') ? bare : `ERR ${bare}`;
}

/** An error of the `redis` library. Unlike Lua's own errors, it has no position. */
function refusal(state: LuaState, text: ByteString): LuaError {
  return state.raise(LuaTable.fromObject({ err: `ERR ${text}` }));
}

function sha1hex(args: LuaValue[], state: LuaState): LuaValue[] {
  const text = argumentText(args[0]);
  if (args.length !== 1 || text === undefined) throw refusal(state, 'wrong number of arguments');
  state.surcharge(CALL_STEPS + text.length);
  state.charge(text.length >> 2);
  return [sha1(text)];
}

function log(args: LuaValue[], state: LuaState): LuaValue[] {
  if (args.length < 2) throw refusal(state, 'redis.log() requires two arguments or more.');
  const level = args[0];
  if (typeof level !== 'number') {
    throw refusal(state, 'First argument must be a number (log level).');
  }
  if (level < 0 || level > 3) throw refusal(state, 'Invalid debug level.');
  chargeCall(state, args);
  const text = args.slice(1).map((value) => argumentText(value) ?? '');
  state.surcharge(text.reduce((steps, word) => steps + word.length, 0));
  const event: ScriptLogEvent = { kind: 'script-log', level, text: text.join(' ') };
  hostOf(state).execution.tx?.emit(REDIS_PROTOCOL, event);
  return [];
}

function setresp(args: LuaValue[], state: LuaState): LuaValue[] {
  if (args.length !== 1) throw refusal(state, 'redis.setresp() requires one argument.');
  const version = args[0];
  if (version !== 2 && version !== 3) throw refusal(state, 'RESP version must be 2 or 3.');
  hostOf(state).protocol = version;
  return [];
}

const [major = 0, minor = 0, patch = 0] = REPORTED_VERSION.split('.').map(Number);

export const redisFunctions = {
  call,
  pcall,
  error_reply: singleField('err'),
  status_reply: singleField('ok'),
  sha1hex,
  log,
  setresp,
  // Every member runs the script from its log entry, so replication options have no effect.
  set_repl: () => [],
  replicate_commands: () => [true],
  breakpoint: () => [false],
  acl_check_cmd: checkCommand,
};

export const redisConstants = {
  LOG_DEBUG: 0,
  LOG_VERBOSE: 1,
  LOG_NOTICE: 2,
  LOG_WARNING: 3,
  REPL_NONE: 0,
  REPL_AOF: 1,
  REPL_SLAVE: 2,
  REPL_REPLICA: 2,
  REPL_ALL: 3,
  REDIS_VERSION: REPORTED_VERSION,
  REDIS_VERSION_NUM: major * 65_536 + minor * 256 + patch,
};

const redisLibrary = makeLibrary(redisFunctions, redisConstants);

const environment = new Environment({
  globals: { redis: redisLibrary, server: redisLibrary },
  variables: ['KEYS', 'ARGV'],
});
