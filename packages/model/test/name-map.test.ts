import { expect, it, vi } from 'vitest';
import { distinctNames, NameMap } from '../src/index.ts';

/** Around the ends of pieces, and each the beginning of others. */
const NAMES = [0, 1, 16_382, 16_383, 16_384, 32_765, 32_766, 32_767].flatMap((length) =>
  ['', 'a', 'b'].map((end) => 'a'.repeat(length) + end),
);

it('holds what a Map would hold, in its order', () => {
  const map = new NameMap<number>();
  const model = new Map<string, number>();
  const places = (names: Iterable<string>) => [...names].map((name) => NAMES.indexOf(name));
  for (let i = 0; i < 120; i++) {
    const name = NAMES[(i * i + (i >> 2)) % NAMES.length]!;
    if (i === 90) for (const each of [map, model]) each.clear();
    else if (i % 5 < 2) expect(map.delete(name)).toBe(model.delete(name));
    else for (const each of [map, model]) each.set(name, i);
    expect(NAMES.map((each) => map.get(each))).toEqual(NAMES.map((each) => model.get(each)));
    expect([map.has(name), map.size]).toEqual([model.has(name), model.size]);
    expect(places(map.keys())).toEqual(places(model.keys()));
    expect(places([...map].map(([each]) => each))).toEqual(places(model.keys()));
    expect(map.map((_, item) => item)).toEqual([...model.values()]);
  }
});

it('gives no Map a name that it would not hash', () => {
  const set = vi.spyOn(Map.prototype, 'set');
  const distinct = distinctNames([...NAMES, ...NAMES]);
  const lengths = set.mock.calls.map(([key]) => (typeof key === 'string' ? key.length : 0));
  set.mockRestore();
  expect(Math.max(...lengths)).toBe(16_383);
  expect(distinct).toEqual([...new Set(NAMES)]);
});
