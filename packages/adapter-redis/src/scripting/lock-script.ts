import { type ByteString, invariant, SINCE } from '@lockstep/model';
import type { CommandSpec, Execution } from '../state/command.ts';
import { lockOfVirtualKey } from '../state/virtual-token.ts';
import { isError, type Reply } from '../wire/reply.ts';
import { monitorsOfProcess } from './monitored.ts';

/**
 * The script that most lock libraries send: if KEYS[1] holds the owner ARGV[1], delete the key or
 * set its TTL to ARGV[2]. It runs without the interpreter, and so costs fewer steps. That makes the
 * shapes below part of apply: adding one needs a new feature level.
 */
export interface LockScript {
  /** The names of its two commands, as the script spells them. */
  readonly read: ByteString;
  readonly write: ByteString;
  readonly takesTime: boolean;
  /** The script's result if the key does not exist. */
  readonly whenFree: number;
}

const SOURCE_BYTES_MAX = 512;

/** Shapes are tokens separated by one space. `n` is a local variable. */
const call = (words: string) => String.raw`redis \. p?call \( ${words} \)`;
const KEY = String.raw`KEYS \[ 1 \]`;
const OWNER = String.raw`ARGV \[ 1 \]`;
const READ = call(`'(?<read>get|GET)' , ${KEY}`);
const WRITE = call(
  `(?:'(?<remove>del|DEL|unlink|UNLINK)' , ${KEY}|` +
    String.raw`'(?<extend>p?expire|P?EXPIRE)' , ${KEY} , ARGV \[ 2 \])`,
);
const LOCAL = `local (?!redis )(?<n>[a-z_]+) = ${READ}`;
const OTHERWISE = '(?:else return 0 end|end return 0)';
const SHAPES = [
  `if ${READ} == ${OWNER} then return ${WRITE} ${OTHERWISE}`,
  String.raw`${LOCAL} if \k<n> == ${OWNER} then return ${WRITE} ` +
    String.raw`(?<free>elseif \k<n> == false then return - 1 )?${OTHERWISE}`,
  String.raw`${LOCAL} if not \k<n> or \k<n> ~= ${OWNER} then return 0 end ${WRITE} return 1`,
].map((shape) => new RegExp(`^${shape}$`));

/** `text` must compile. Returns undefined if it has none of the shapes. */
export function recogniseLockScript(text: ByteString): LockScript | undefined {
  if (text.length > SOURCE_BYTES_MAX) return undefined;
  const tokens = text.match(/\w+|'\w*'|"\w*"|[=~]=|[^ \t\r\n;]/g) ?? [];
  const spaced = tokens.join(' ').replaceAll('"', "'");
  for (const shape of SHAPES) {
    const { read, remove, extend, free } = shape.exec(spaced)?.groups ?? {};
    const write = remove ?? extend;
    if (read === undefined || write === undefined) continue;
    return { read, write, takesTime: extend !== undefined, whenFree: free === undefined ? 0 : -1 };
  }
  return undefined;
}

/** A TTL that both EXPIRE and PEXPIRE accept. */
const TIME = /^[1-9]\d{0,10}$/;

/**
 * Runs the script as the interpreter would. If a command would fail, it does nothing and returns
 * undefined: only the interpreter knows how the script handles the error, and on which line.
 */
export function runLockScript(
  execution: Execution,
  { read, write, takesTime, whenFree }: LockScript,
  key: ByteString | undefined,
  owner: ByteString | undefined,
  time: ByteString = '',
): Reply | undefined {
  const { reader, nested } = execution;
  if (key === undefined || owner === undefined || reader.featureLevel < SINCE.lockScripts)
    return undefined;
  if (takesTime && !TIME.test(time)) return undefined;
  const reading = [read, key];
  const writing = takesTime ? [write, key, time] : [write, key];
  const get = allowed(execution, reading);
  const change = allowed(execution, writing);
  if (get === undefined || change === undefined) return undefined;
  const kind = execution.get(key)?.value.kind ?? 'string';
  if (kind !== 'string' || lockOfVirtualKey(reader, key) !== undefined) return undefined;
  execution.nested = true;
  execution.tx?.late?.checked(key);
  const holder = perform(execution, get, reading);
  const reply = holder === owner ? perform(execution, change, writing) : 0;
  execution.nested = nested;
  return holder === null ? whenFree : reply;
}

function allowed(execution: Execution, argv: readonly ByteString[]): CommandSpec | undefined {
  const spec = execution.resolve(argv);
  return 'kind' in spec || execution.refuses(spec, argv) !== undefined ? undefined : spec;
}

function perform(execution: Execution, spec: CommandSpec, argv: readonly ByteString[]): Reply {
  if (monitorsOfProcess.size > 0) execution.show(argv);
  const reply = execution.perform(spec, argv);
  invariant(!isError(reply), 'a command of a recognised lock script has failed');
  return reply;
}
