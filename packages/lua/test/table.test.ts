import { expect, it, vi } from 'vitest';
import { LuaTable } from '../src/runtime/table.ts';

it('is traversed without looking a key up', () => {
  const table = LuaTable.fromObject({ a: 1, b: 2 });
  const get = vi.spyOn(Map.prototype, 'get');
  const entries = [table.next(undefined), table.next('a'), table.next('b')];
  const lookUps = get.mock.calls.length;
  get.mockRestore();
  expect(entries).toEqual([['a', 1], ['b', 2], null]);
  expect(lookUps).toBe(0);
});

it('gives the Map no key whose hash a script could foresee', () => {
  const keys = [0, 1024, -1.5, 2 ** 53, Infinity, '0', '1024', '4294967294'];
  const table = new LuaTable();
  const set = vi.spyOn(Map.prototype, 'set');
  for (const [i, key] of keys.entries()) table.set(key, i);
  const given = set.mock.calls.map(([key]) => key);
  set.mockRestore();
  expect(given.filter((key) => typeof key !== 'string' || /^\d+$/.test(key))).toEqual([]);
  expect(keys.map((key) => table.get(key))).toEqual([...keys.keys()]);
  expect(table.get(-0)).toBe(0);
  expect(table.next(1024)).toEqual([-1.5, 2]);
});

it('does not go on from a key that was swept away', () => {
  const table = new LuaTable();
  for (let i = 0; i < 20; i++) table.set(`${i}`, i);
  expect(table.next(undefined)).toEqual(['0', 0]);
  for (let i = 0; i < 20; i++) table.set(`${i}`, undefined);
  table.set('new', 1);
  expect(table.next('0')).toBeUndefined();
});
