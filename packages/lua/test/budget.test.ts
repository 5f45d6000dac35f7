import { describe, expect, it } from 'vitest';
import { reportFigure } from '../../../test/support/figures.ts';
import { compile, Environment, LuaBudgetError, LuaError, run } from '../src/index.ts';

const environment = new Environment();

function runWith(source: string, steps: number, bytes = 64 << 20): unknown {
  return run(compile(source, '=s'), { environment, budget: { steps, bytes } });
}

/** The fewest steps with which `source` ends without running out. */
function stepsOf(source: string): number {
  let low = 0;
  let high = 1 << 24;
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    try {
      runWith(source, middle);
      high = middle;
    } catch (error) {
      if (!(error instanceof LuaBudgetError)) throw error;
      low = middle;
    }
  }
  return high;
}

describe('the step budget', () => {
  const endless: [what: string, source: string][] = [
    ['a while loop', 'while true do end'],
    ['a repeat loop', 'repeat until false'],
    ['a numeric for', 'for i = 1, 1/0 do end'],
    ['a numeric for of step 0', 'for i = 2, 1, 0 do end'],
    ['an iterator that never ends', 'for x in function() return 1 end do end'],
    ['a native iterator that never ends', 'for x in math.max, 1, 1 do end'],
    ['tail calls', 'local function f() return f() end f()'],
    ['a loop inside pcall', 'pcall(function() while true do end end)'],
    ['a loop around pcall', 'while true do pcall(error) end'],
    ['a loop inside xpcall and its handler', 'while true do xpcall(error, error) end'],
    ['a catastrophic pattern', "('a'):rep(200):find(('a?'):rep(50) .. ('.-'):rep(50) .. 'b')"],
    ['quadratic matching', "('a'):rep(100000):find('.-b')"],
    ['balanced matching from everywhere', "('('):rep(100000):find('%b()')"],
    ['sets scanned again and again', "('a'):rep(100000):find('[' .. ('b'):rep(100000) .. ']')"],
    [
      '__index functions',
      'local t = setmetatable({}, {__index = function(t, k) return t end}) while true do t = t.x end',
    ],
    [
      'sorting with a lying order',
      'local t = {} for i = 1, 50000 do t[i] = i % 7 end while true do table.sort(t, function(a, b) return a < b end) end',
    ],
    ['inserting at the front', 'local t = {} while true do table.insert(t, 1, 1) end'],
    [
      'maxn over a large table',
      'local t = {} for i = 1, 10000 do t[i] = i end while true do table.maxn(t) end',
    ],
    [
      'long string comparison',
      "local a, b = ('x'):rep(1e6), ('x'):rep(1e6) while true do local c = a == b end",
    ],
    ['long keys', "local t, k = {}, ('x'):rep(1e6) while true do t[k] = 1 end"],
    ['gsub with an empty pattern', "while true do ('x'):rep(1000):gsub('', '') end"],
    [
      'finding the first of many emptied slots again and again',
      'local t = {} for i = 1, 20000 do t["k" .. i] = i end for i = 1, 9999 do t["k" .. i] = nil end while true do next(t) end',
    ],
    [
      'finding the end of an emptied array again and again',
      'local t = {} for i = 1, 20000 do t[i] = i end for i = 1, 19999 do t[i] = nil end while true do next(t) end',
    ],
    [
      'passing many results through many returns',
      'local t = {} for i = 1, 7000 do t[i] = i end local function f(n) if n == 0 then return unpack(t) end return 1, f(n - 1) end while true do f(100) end',
    ],
    [
      'passing many arguments to a vararg function',
      'local function g(...) return 1 end local function f(...) while true do g(...) end end local t = {} for i = 1, 7000 do t[i] = i end f(unpack(t))',
    ],
    ['fractions made text', 'local s while true do s = tostring(0.1) end'],
    ['fractions formatted', "while true do string.format('%99.99f', 1 / 3) end"],
    [
      'endless resuming',
      'local c = coroutine.wrap(function() while true do coroutine.yield() end end) while true do c() end',
    ],
    ['a loop inside a coroutine', 'coroutine.wrap(function() while true do tostring(1) end end)()'],
    ['making coroutines', 'while true do coroutine.create(function() end) end'],
    ['cjson of a shared table', 'local t = {} for i = 1, 30 do t = {t, t} end cjson.encode(t)'],
    ['unpack', 'local t = {} for i = 1, 7000 do t[i] = i end while true do unpack(t) end'],
  ];

  it.each(endless)('stops %s', (_what, source) => {
    const started = performance.now();
    expect(() => runWith(source, 300_000)).toThrow(LuaBudgetError);
    reportFigure('endless script stopped, ms', performance.now() - started);
  });

  it('counts the same for every run of a chunk', () => {
    const source = 'local s = 0 for i = 1, 100 do s = s + #tostring(i) end return s';
    expect(stepsOf(source)).toBe(stepsOf(source));
    expect(stepsOf(source)).toBeGreaterThan(500);
  });

  it('charges work in libraries by what they touch', () => {
    const small = stepsOf("return ('x'):rep(1000):upper()");
    const large = stepsOf("return ('x'):rep(100000):upper()");
    expect(large).toBeGreaterThan(small * 20);
  });
});

describe('surcharges', () => {
  const names = Array.from({ length: 100 }, (_, i) => `a${i}`).join();

  function used(source: string, surcharges = true): number {
    const allowance = { steps: 1e9, bytes: 1e9 };
    run(compile(source, '=s'), { environment, allowance, surcharges });
    return 1e9 - allowance.steps;
  }

  it.each([
    [`local ${names}`, 200],
    [`(function(${names}) end)()`, 200],
    [`for ${names} in pairs({ 1 }) do end`, 400],
    ['cmsgpack.pack(nils)', 1000],
    ["text:find('ab', 1, true)", 10_000],
    ["text:find('^a*')", 20_000],
    ["struct.unpack('i32', text)", 300],
    ['coroutine.resume(dead)', 300],
    [`coroutine.wrap(function() if not dead then ${'type(1) '.repeat(50)} end end)()`, 100_000],
  ])('of %s are at least %i', (statement, steps) => {
    const before = `local text, nils = ('a'):rep(1e4), { unpack({}, 1, 1000) }
      local dead = coroutine.create(function() end) coroutine.resume(dead);`;
    const of = (source: string) => used(source) - used(source, false);
    expect(of(`${before} ${statement}`) - of(before)).toBeGreaterThanOrEqual(steps);
  });

  it('count a long key once when it is stored', () => {
    const before = "local t, k = {}, ('k'):rep(1e5)";
    expect(used(`${before} t[k] = 1`) - used(before)).toBeLessThan(110_000);
  });

  it('are the same whether or not a function was compiled for coroutines before', () => {
    const chunk = compile('coroutine.wrap(function() type(1) end)()', '=s');
    const [first, second] = [0, 1].map(() => {
      const allowance = { steps: 1e6, bytes: 1e6 };
      run(chunk, { environment, allowance });
      return allowance.steps;
    });
    expect(second).toBe(first);
  });

  it('find a text far away, or end the run', () => {
    const source = "local s = ('a'):rep(1e5) .. 'b' return s:find('ab', 1, true)";
    expect(runWith(source, 200_000)).toEqual([100_000, 100_001]);
    expect(() => runWith(source, 100_000)).toThrow(LuaBudgetError);
  });
});

describe('a table with the index 0', () => {
  function used(source: string, chargesByKey = true): number {
    const allowance = { steps: 1e9, bytes: 1e9 };
    run(compile(source, '=s'), { environment, allowance, chargesByKey });
    return 1e9 - allowance.steps;
  }
  const filled = (from: number, use: string): string =>
    `local t = {} for i = ${from}, 1000 do t[i] = i end ${use}`;

  // The counts that old log entries depend on.
  it.each([
    ['', 130_124],
    ['for i = 1, #t do t[i] = t[i] + rawget(t, i) end', 251_175],
    ['for _ in pairs(t) do end', 220_379],
    ['unpack(t, 0, 1000)', 159_183],
    ['table.insert(t, 1, table.remove(t, 1))', 308_177],
  ])('costs as much as one without it, in `%s`', (use, released) => {
    expect(used(filled(0, use))).toBeLessThan(1.02 * used(filled(1, use)));
    expect(used(filled(0, use), false)).toBe(released);
  });

  it.each(['t[-1]', "t['7']", 'rawget(t, 1.5)', 'unpack(t, -9, 1)', 'next(t, -1)'])(
    'still pays for the slow look-up of %s',
    (read) => {
      const loop = `for i = 1, 100 do local _ = ${read} end`;
      const [before, sparse] = [0, 1].map((times) =>
        used(filled(0, `t[-1], t['7'] = 1, 1 for i = 1, ${times} do ${loop} end`)),
      ) as [number, number];
      expect(sparse - before).toBeGreaterThan(100 * 28);
    },
  );
});

describe('the steps of source', () => {
  function costOf(source: string): number {
    const meter = { steps: 1e9 };
    compile(source, '=s', meter);
    return 1e9 - meter.steps;
  }

  it('stop the parser where they end', () => {
    const meter = { steps: 1e6 };
    expect(() => compile(`${'a=1 '.repeat(1e4)} (`, '=s', meter)).toThrow(LuaBudgetError);
    expect(meter.steps).toBeGreaterThan(-1000);
  });

  it('are few for comments and long strings', () => {
    const code = 'a=1 '.repeat(1000);
    expect(costOf(`--${code}`)).toBeLessThan(costOf(code) / 20);
    expect(costOf(`return [[${code}]]`)).toBeLessThan(costOf(code) / 20);
  });

  it('count the variables that a name is looked for among', () => {
    const locals = `local ${Array.from({ length: 190 }, (_, i) => `a${i}`)}`;
    const uses = 'b=b '.repeat(1000);
    expect(costOf(`${locals} ${uses}`)).toBeGreaterThan(2 * costOf(`${uses} ${locals}`));
  });
});

describe('the byte budget', () => {
  it.each([
    ["return ('x'):rep(1e9)"],
    ["return ('x'):rep(1e15)"],
    ["local s = 'x' while true do s = s .. s end"],
    ['local t = {} for i = 1, 1e9 do t[i] = i end'],
    ["local t = {} for i = 1, 1e9 do t[i .. ''] = {} end"],
    ["return table.concat({('x'):rep(4e6), ('x'):rep(4e6)}, ('y'):rep(4e6))"],
    ["return (('x'):rep(4e6):gsub('x', ('y'):rep(4e6)))"],
    ["return ('%99d'):rep(1e6):format(unpack({}, 1, 7000))"],
  ])('stops %s', (source) => {
    expect(() => runWith(source, 1e9, 8_000_000)).toThrow(
      source.includes('format') ? LuaError : LuaBudgetError,
    );
  });
});

describe('nesting', () => {
  it.each([
    ['recursion', 'local function f() return 1 + f() end f()', 'stack overflow'],
    [
      'recursion through pcall',
      'local function f() local ok, e = pcall(f) error(e, 0) end f()',
      'stack overflow',
    ],
    [
      'recursion through __index',
      'local t = {} setmetatable(t, {__index = function(t, k) return t[k .. 1] end}) return t.x',
      'overflow',
    ],
    ['recursion through sort', 'local function f() table.sort({1, 2}, f) end f()', 'overflow'],
    [
      'recursion through gsub',
      "local function f() local s = ('x'):gsub('x', f) end f()",
      'overflow',
    ],
    [
      'recursion through tostring',
      'local t = setmetatable({}, {}) getmetatable(t).__tostring = tostring tostring(t)',
      'overflow',
    ],
    ['a pattern of many parts', "('x'):rep(1000):find(('x?'):rep(1000))", 'pattern too complex'],
  ])('raises a Lua error for %s', (_what, source, text) => {
    expect(() => runWith(source, 1e7)).toThrow(text);
  });

  it('lets a script catch a stack overflow, at the same depth each time', () => {
    const source = `
      local depth = 0
      local function f() depth = depth + 1 return 1 + f() end
      local ok, message = pcall(f)
      return ok, message, depth`;
    const first = runWith(source, 1e7) as unknown[];
    expect(first[0]).toBe(false);
    expect(first[1]).toBe('s:3: stack overflow');
    expect(first[2]).toBeGreaterThan(190);
    expect(runWith(source, 1e7)).toEqual(first);
  });

  it.each([
    ['parentheses', `return ${'('.repeat(1000)}1${')'.repeat(1000)}`],
    ['blocks', 'do '.repeat(100_000)],
    ['tables', `return ${'{'.repeat(100_000)}`],
    ['functions', 'return function() '.repeat(100_000)],
    ['unary operators', `return ${'- '.repeat(100_000)}1`],
    ['right-associative operators', `return ${'1 .. '.repeat(100_000)}1`],
    ['operator chains', `return ${'1 + '.repeat(100_000)}1`],
    ['calls of calls', `return f${'()'.repeat(100_000)}`],
    ['indexes', `return f${'.a'.repeat(100_000)}`],
  ])('refuses source with too deep %s', (_what, source) => {
    expect(() => compile(source, '=s')).toThrow('s:1: chunk has too many syntax levels');
  });

  it('takes long flat source', () => {
    expect(run(compile(`return {${'1,'.repeat(50_000)}}`, '=s'), { environment })).toHaveLength(1);
    expect(
      run(compile(`local x ${'x = 1 '.repeat(20_000)} return x`, '=s'), { environment }),
    ).toEqual([1]);
    expect(
      run(
        compile(
          `local x = 2 if x == 1 then ${'elseif x == 3 then '.repeat(10_000)} end return x`,
          '=s',
        ),
        { environment },
      ),
    ).toEqual([2]);
  });
});
