// Compares the steps that ordinary work is charged with the processor time that it takes.
// `script-loops` looks for the opposite: awkward work that is charged too little.
//   npm run bench -- charges [PATTERN]
import { printRuntime } from '../src/runtime.ts';
import { apply, charged } from './machine.ts';

const ROUNDS = 4;
const STEPS = 600_000;
const DATA = `local list, zero, sparse, byId, record = {}, { [0] = 0 }, {}, {}, { a = 1, b = 'x' }
  for i = 1, 100 do list[i], zero[i], sparse[i * 7], byId['' .. i] = i, i, i, i end
  local text, now, job = ('word '):rep(40), 1700000000000, { id = 'j1', tries = 3, args = { 1, 'a' } }
  local json, packed = cjson.encode(job), cmsgpack.pack(job)
  local function add(a, b) return a + b end`;
const EXPRESSIONS = [
  ...['n + 1', 'n < 5', 'add(n, 1)', 'record.a', 'list[5]', 'zero[5]', 'zero[0]', 'sparse[7]'],
  ...["byId['5']", '#list', '{}', '{ n, n }', '{ a = n, b = n }', 'function() return n end'],
  ...["'job:' .. text", "'job:' .. n", "'job:' .. now", "'job:' .. now * 4096", "'at:' .. n / 7"],
  ...["'at:' .. n + .5", 'tostring(n)', "tonumber('1700000000000')", "'12' + n", 'type(n)'],
  ...['text:sub(2, 9)', 'text:upper()', 'text:byte(3)', "text:find('x', 1, true)", 'text:rep(9)'],
  ...["text:find('xy', 1, true)", "text:match('^(%a+) (%a+)')", "text:gsub(' ', '_')"],
  ...["('%s:%d'):format(text, n)", "('%.3f'):format(n / 7)", "('%.0f'):format(now)"],
  ...['math.floor(n / 7)', 'math.max(n, 1)', 'math.random(9)', 'math.pow(2, n % 9)', '2 ^ (n % 9)'],
  ...['math.log(n)', 'math.fmod(n, 7)', 'bit.band(n, 255)', 'unpack(list)', 'unpack(zero)'],
  ...["table.concat(list, ',')", 'cjson.encode(job)', 'cjson.decode(json)', 'cjson.encode(list)'],
  ...['cmsgpack.pack(job)', 'cmsgpack.unpack(packed)', "struct.pack('Bc0I', 2, 'ab', n)"],
  ...['pcall(add, 1, 2)', 'pcall(error)', 'redis.sha1hex(text)', 'select(2, n, n)', 'next(zero)'],
];
const STATEMENTS = [
  ...['list[n + 100] = n', 'zero[n + 100] = n', 'sparse[n * 7] = n', "record['k' .. n] = n"],
  ...['record.a = n', 'table.insert(list, n)', 'table.insert(list, 1, table.remove(list))'],
  ...['for _ in ipairs(list) do end', 'for _ in pairs(list) do end', 'for _ in pairs(zero) do end'],
  ...['for _ in pairs(byId) do end', "for _ in text:gmatch('%a+') do end", 'table.sort(list)'],
];
const CALLS = [
  ...["'get', 'key:1'", "'exists', 'none'", "'time'", "'set', 'k', n", "'set', 'new:' .. n, n"],
  ...["'incr', 'count'", "'pexpire', 'key:1', 1e6", "'del', 'none'", "'publish', 'c', text"],
  ...["'mget', unpack(list)", "'del', unpack(list)", "'incrbyfloat', 'sum', '0.1'"],
  ...["'xadd', 'events', 'maxlen', '~', 1000, '*', 'event', 'added', 'id', n"],
  ...["'xrange', 'events', '-', '+', 'count', 100", "'lcs', 'text', 'text'", "'get', 'long'"],
  ...["'lock', 'acquire', 'lock:' .. n, 'me', 'px', 1e6", "'set', 'copy', text:rep(500)"],
  ...["'keys', 'key:77*'", "'keys', '*:777'", "'scan', 0, 'match', 'key:77*', 'count', 100"],
  ...["'scan', 0, 'count', 100", "'scan', 0, 'match', '*:777', 'count', 100"],
];
/** Each runs on a small collection, on the largest that is still small, and on a large one. */
const COLLECTION_CALLS = [
  ...["'hget', 'h#', 'f5'", "'hset', 'h#', 'f5', n", "'hgetall', 'h#'", "'smembers', 's#'"],
  ...["'sismember', 's#', 'f5'", "'zadd', 'z#', n, 'f5'", "'zrange', 'z#', 0, -1"],
  ...["'zrangebyscore', 'z#', 0, 5", "'lrange', 'l#', 0, -1", "'rpoplpush', 'l#', 'l#'"],
  ...["'lrem', 'l#', 1, 'none'", "'lpos', 'l#', 'none'", "'sort', 'l#', 'alpha'", "'dump', 'h#'"],
  ...["'sinter', 's#', 's#'", "'zunion', 2, 'z#', 'z#'", "'zrange', 'z#', 0, -1, 'withscores'"],
  ...["'copy', 'h#', 'copy', 'replace'", "'hscan', 'h#', 0, 'count', 100"],
];
const SIZES = [10, 120, 250];

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `f${i}`);
for (const size of SIZES) {
  apply([
    ['HSET', `h${size}`, ...names(size).flatMap((name) => [name, name])],
    ['SADD', `s${size}`, ...names(size)],
    ['ZADD', `z${size}`, ...names(size).flatMap((name, i) => [`${i}`, name])],
    ['RPUSH', `l${size}`, ...names(size)],
  ]);
}
apply([['MSET', 'text', 'word '.repeat(40), 'long', 'x'.repeat(100_000)]]);
apply(Array.from({ length: 20_000 }, (_, i) => ['SET', `key:${i}`, 'value']));

const calls = [
  ...CALLS,
  ...COLLECTION_CALLS.flatMap((call) => SIZES.map((size) => call.replaceAll('#', `${size}`))),
];
const bodies = [
  ...EXPRESSIONS.map((expression) => `local _ = ${expression}`),
  ...STATEMENTS,
  ...calls.map((call) => `redis.call(${call})`),
].filter((body) => new RegExp(process.argv[2] ?? '').test(body));

function repeated(body: string, times: number): { us: number; steps: number } {
  charged.steps = 0;
  const us = apply([['EVAL', `${DATA} for n = 1, ARGV[1] + 0 do ${body} end`, '0', `${times}`]]);
  return { us, steps: charged.steps };
}

/** Each loop fits the budget, so that the time includes the commit of what it writes. */
const rows = bodies.map((body) => {
  const setUpSteps = repeated(body, 0).steps;
  const stepsEach = (repeated(body, 3).steps - setUpSteps) / 3;
  return { body, setUpSteps, times: Math.ceil(STEPS / stepsEach), ns: Number.POSITIVE_INFINITY };
});

printRuntime();
for (let round = 0; round < ROUNDS; round++) {
  for (const row of rows) {
    const { us, steps } = repeated(row.body, row.times);
    row.ns = Math.min(row.ns, (1000 * us) / (steps - row.setUpSteps));
  }
}
rows.sort((a, b) => a.ns - b.ns);
for (const { body, ns } of rows) console.log(`${ns.toFixed(1).padStart(7)} ns a step  ${body}`);
