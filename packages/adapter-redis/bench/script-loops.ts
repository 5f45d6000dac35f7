import { commandTable } from '../src/command-table.ts';
import { apply, reply } from './machine.ts';

/**
 * How long an endless script holds apply up until its budget ends it: loops on every operator,
 * library function and command, with the most awkward operands. Prints those above 50 ms, the best
 * of three runs. An argument chooses the loops that contain it.
 *   node --conditions=@lockstep/source --import tsx packages/adapter-redis/bench/script-loops.ts
 */
const STALL_MS = 50;

const OPERANDS = `local huge, digits, same, text, list, deep = 1.1e300, ('1'):rep(1e5), ('1'):rep(1e5),
  ('a\\n%%'):rep(25e3), {}, {} deep[1] = deep deep[2] = deep
  for i = 1, 5e3 do list[i] = i + .5 end`;
const ARGUMENTS = [
  ...['1, 2', 'huge, huge', 'digits, same', 'text, 36', "'a', text, text", "text, '.', ''"],
  ...['list', 'deep', 'list, digits', 'unpack(list)'],
];
const FUNCTIONS = `local names = {}
  for name, value in pairs(_G) do
    if type(value) == 'function' then names[#names + 1] = name
    elseif type(value) == 'table' and name ~= '_G' and name ~= 'server' then
      for inner, each in pairs(value) do
        if type(each) == 'function' then names[#names + 1] = name .. '.' .. inner end
      end
    end
  end
  return names`;
const STATEMENTS = [
  ...['-digits', 'digits + 1', 'huge ^ .5', "huge .. ''", 'digits == same', 'digits < same']
    .concat('{ [digits] = 1 }', '#list', 'function() end', "'0x1p-9999' + 0")
    .map((expression) => `local _ = ${expression}`),
  ...['for _ = digits, 0 do end', 'for _ in pairs(list) do end', 'list[{}] = 1', 'return deep'],
  ...['list[digits:sub(8e4) .. math.random(1e9)] = 1', "for _ in text:gmatch('.') do end"],
  `cjson.decode('"' .. ('\\\\n'):rep(1e5) .. '"')`,
  'local function f() f() end pcall(f)',
];

/** By the first letter of a command: a key of the type that it works on. */
const KEYS: Readonly<Record<string, string>> = { h: 'h', l: 'l', r: 'l', s: 's', z: 'z', x: 'x' };
const numbers = Array.from({ length: 128 }, (_, i) => `${i}`);
const pairs = numbers.flatMap((number) => [number, number]);
apply([
  ['SET', 'k', '1'],
  ['HSET', 'h', ...pairs],
  ['RPUSH', 'l', ...numbers],
  ['SADD', 's', ...numbers],
  ['ZADD', 'z', ...pairs],
  ['XADD', 'x', '1', ...pairs],
  ['EVAL', FUNCTIONS, '0'],
]);
const calls = (reply as string[]).flatMap((name) => ARGUMENTS.map((args) => `${name}(${args})`));
const commands = [...commandTable.values()].flatMap(({ name, arity, run }) => {
  if (run === undefined) return [];
  const key = `'${KEYS[name[0]!] ?? 'k'}'`;
  return [
    [key, '0', '-1', '1', '1'],
    [key, 'digits', 'same', 'text', 'text'],
  ].map((words) => `redis.pcall(${[`'${name}'`, ...words].slice(0, Math.abs(arity)).join(', ')})`);
});

const loops = [...new Set([...STATEMENTS, ...calls, ...commands])].filter((loop) =>
  loop.includes(process.argv[2] ?? ''),
);
const times = loops.map((loop) => {
  const script = `${OPERANDS} local function spin() while true do ${loop} end end
    while true do local ok, value = pcall(spin) if ok then return value end end`;
  let ms = Number.POSITIVE_INFINITY;
  for (let run = 0; run < 3 && ms > STALL_MS; run++) {
    ms = Math.min(ms, apply([['EVAL', script, '0']]) / 1000);
  }
  if (ms > STALL_MS) console.log(`${ms.toFixed(0).padStart(6)} ms  ${loop}`);
  return Math.round(ms);
});
times.sort((a, b) => a - b);
console.log(
  `${times.length} loops: ${times[times.length >> 1]} ms in the middle, ${times.at(-1)} at worst`,
);
