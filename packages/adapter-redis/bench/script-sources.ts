import { compile } from '@lockstep/lua';
import { encodeFunctions } from '../src/values/dump/functions.ts';
import { apply, applyTogether } from './machine.ts';
import { type Case, reportStalls } from './stalls.ts';

/**
 * How long source that is made to be slow holds apply up: each kind on each way to the compiler,
 * as long as it may be and longer, never compiled before. After `npm run build`:
 *   node --import tsx packages/adapter-redis/bench/script-sources.ts
 */
const STEPS_MAX = 2_900_000;

const names = Array.from({ length: 190 }, (_, i) => `v${100 + i}`).join();
const SCOPES = [`local ${names} local function _() `.repeat(20), ' end'.repeat(20)] as const;

/** What is repeated, and what stands before and after it. */
const KINDS: Readonly<Record<string, readonly [unit: string, before?: string, after?: string]>> = {
  assignments: ['a=1 '],
  calls: ['f();'],
  'calls of calls': [`f${'""'.repeat(100)};`],
  methods: [`f${':f{}'.repeat(50)};`],
  constants: ['1,', 'a={', 'f()}'],
  fields: ['a=f(),', 'a={', '}'],
  sums: [`a=f()${'+a'.repeat(200)} `],
  indexes: [`a=f()${'.a'.repeat(200)} `],
  lengths: [`a=${'#'.repeat(150)}f() `],
  functions: ['a=function()end '],
  blocks: [`${'do '.repeat(150)}f()${' end'.repeat(150)} `],
  loops: ['for a in f()do end '],
  branches: ['elseif f()then ', 'if a then ', 'end'],
  locals: [`do local ${names} end `],
  'names in deep scopes': ['v999,', `${SCOPES[0]} a={`, `}${SCOPES[1]}`],
  exponents: ['0x1p9999,', 'a={', '}'],
  digits: ['1', 'a=', ''],
  comment: ['a', '--', ''],
  'long string': [']=', 'a=[==[', ']==]'],
  'line ends': ['\n', 'a=[[', ']]'],
  escapes: ['\\1', 'a="', '"'],
};

let made = 0;
/** Compiled, and not run. */
const idle = (source: string) => `local a,f if a then ${source}\nend`;
const fresh = (source: string) => `${source} --${made++}`;
const inCoroutine = (source: string) => `coroutine.wrap(function() ${source} end)()`;
const library = (source: string) =>
  `#!lua name=l${made}\n${source} redis.register_function('f${made++}', type)`;
const rows = (count: number, row: () => string[]) => Array.from({ length: count }, row);

function stepsOf(source: string): number {
  const meter = { steps: 1e12 };
  compile(source, '=bench', meter);
  return 1e12 - meter.steps;
}

/** Of a source that costs so much of the limit. */
const WAYS: Readonly<Record<string, (source: (share: number) => string) => number>> = {
  EVAL: (source) => apply([['EVAL', fresh(`${source(1)} while true do end`), '0']]),
  'too long': (source) => apply([['EVAL', fresh(source(3)), '0']]),
  coroutine: (source) => apply([['EVAL', fresh(inCoroutine(source(0.2))), '0']]),
  coroutines: (source) =>
    applyTogether(rows(100, () => ['EVAL', fresh(inCoroutine(source(0.02))), '0'])),
  loadstring: (source) => apply([['EVAL', 'while 1 do loadstring(ARGV[1]) end', '0', source(0.3)]]),
  EXEC: (source) => applyTogether(rows(100, () => ['SCRIPT', 'LOAD', fresh(source(0.02))])),
  'FUNCTION LOAD': (source) => apply([['FUNCTION', 'LOAD', library(source(1))]]),
  'FUNCTION RESTORE': (source) => {
    const codes = Array.from({ length: 3 }, () => library(source(0.6)));
    return apply([['FUNCTION', 'RESTORE', encodeFunctions(codes)]]);
  },
};

const cases = Object.entries(KINDS).flatMap(([kind, [unit, before = '', after = '']]) => {
  const repeated = (count: number) => idle(before + unit.repeat(count) + after);
  const [one, two] = [stepsOf(repeated(1)), stepsOf(repeated(2))];
  const source = (share: number) =>
    repeated(1 + Math.max(0, Math.floor((share * STEPS_MAX - one) / (two - one))));
  return Object.entries(WAYS).map(([way, run]): Case => [`${kind}, ${way}`, () => run(source)]);
});

/** With more libraries than stay compiled. */
function callAmongLibraries(): number {
  const first = made;
  for (let i = 0; i < 20; i++) apply([['FUNCTION', 'LOAD', library(idle('f();'.repeat(5000)))]]);
  return apply([['FCALL', `f${first}`, '0']]);
}

reportStalls([
  ...cases,
  ['short scripts', () => applyTogether(rows(5000, () => ['EVAL', fresh('return 1'), '0']))],
  ['the same script', () => applyTogether(rows(8000, () => ['EVAL', 'return 1', '0']))],
  ['syntax errors', () => applyTogether(rows(5000, () => ['EVAL', '(', '0']))],
  ['flags', () => apply([['EVAL', fresh(`#!lua${' flags=no-writes'.repeat(11_000)}\n`), '0']])],
  ['FCALL', callAmongLibraries],
  ['FUNCTION LIST', () => apply([['FUNCTION', 'LIST', 'WITHCODE']])],
  ['FUNCTION DUMP', () => apply([['FUNCTION', 'DUMP']])],
]);
